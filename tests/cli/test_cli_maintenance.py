"""What gd2 prints while it waits for a peer."""

from types import SimpleNamespace

from gd2cli.commands import maintenance_commands


def test_a_changing_count_is_printed_about_every_ten_seconds(monkeypatch, capsys):
    clock = SimpleNamespace(now=1.0, monotonic=lambda: clock.now)
    clock.sleep = lambda seconds: setattr(clock, "now", clock.now + seconds)
    monkeypatch.setattr(maintenance_commands, "time", clock)

    def answer():
        return SimpleNamespace(data={"pending": [{"what": f"{1000 - clock.now} items left"}]})

    assert len(list(maintenance_commands._poll(answer, "pending", 60.0))) > 30
    assert 4 <= capsys.readouterr().err.count("waiting: ") <= 6
