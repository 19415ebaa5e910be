# Written by docs.rpc.codegen: do not edit.
# ZCBOR is the directory of zcbor's C library, which holds include/ and src/. README.md explains how to get it.
CFLAGS ?= -O2 -g
WARNINGS = -Wall -Wextra -Werror
DEFINES = -DZCBOR_CANONICAL
COMMON = gd2_zcbor.c gd2_wire.c gd2_messages.c gd2_sha256.c
TALKING = $(COMMON) gd2_conn.c gd2_stubs.c
OUT ?= .

all: $(OUT)/example_client $(OUT)/example_server $(OUT)/reencode

$(OUT)/%.o: %.c $(wildcard *.h)
	@test -d "$(ZCBOR)/include" || { echo "set ZCBOR to the directory of zcbor's C library" >&2; exit 2; }
	$(CC) $(CFLAGS) $(WARNINGS) $(DEFINES) -isystem $(ZCBOR)/include -isystem $(ZCBOR)/src -c -o $@ $<

$(OUT)/gd2_zcbor.o: gd2_messages_decode.c gd2_messages_encode.c

$(OUT)/example_client $(OUT)/example_server: $(OUT)/%: $(OUT)/%.o $(TALKING:%.c=$(OUT)/%.o)
	$(CC) $(CFLAGS) -o $@ $^

$(OUT)/reencode: $(OUT)/reencode.o $(COMMON:%.c=$(OUT)/%.o)
	$(CC) $(CFLAGS) -o $@ $^

clean:
	rm -f $(OUT)/*.o $(OUT)/example_client $(OUT)/example_server $(OUT)/reencode

.PHONY: all clean
