"""Computes the fragments that the bricks of a dispersed volume must hold for a file.

A stripe has one chunk of 512 bytes for each data brick. A chunk holds 512 elements of GF(2^8) as
eight bit planes of 64 bytes. Brick N stores the polynomial whose coefficients are the stripe's
chunks, evaluated at N + 1. All stripes are computed at once, as one large integer for each column.
"""

CHUNK = 512
PLANE_BITS = 8 * 64
REDUCTION = (0, 2, 3, 4)
"""The field's polynomial makes x^8 equal to the sum of these powers of x."""


def encode(content: bytes, data_bricks: int, bricks: int) -> list[bytes]:
    stripe = CHUNK * data_bricks
    stripes = -(-len(content) // stripe)
    padded = content.ljust(stripes * stripe, b"\0")
    columns = [
        _number(b"".join(padded[at : at + CHUNK] for at in range(start, len(padded), stripe)))
        for start in range(0, stripe, CHUNK)
    ]
    lowest_planes = _number((b"\xff" * 64).ljust(CHUNK, b"\0") * stripes)
    fragments = []
    for point in range(1, bricks + 1):
        total = 0
        for column in columns:
            total = _multiply(total, point, lowest_planes) ^ column
        fragments.append(total.to_bytes(stripes * CHUNK, "little"))
    return fragments


def _number(data: bytes) -> int:
    return int.from_bytes(data, "little")


def _multiply(value: int, factor: int, lowest_planes: int) -> int:
    product = value if factor & 1 else 0
    while value and (factor := factor >> 1):
        overflow = (value >> 7 * PLANE_BITS) & lowest_planes
        value = (value ^ (overflow << 7 * PLANE_BITS)) << PLANE_BITS
        for power in REDUCTION:
            value ^= overflow << power * PLANE_BITS
        if factor & 1:
            product ^= value
    return product
