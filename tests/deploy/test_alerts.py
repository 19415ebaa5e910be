"""The alert rules and the Grafana dashboard are valid and use metrics that a daemon exports."""

import json
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml
from kit.pool import open_pool

ROOT = Path(__file__).resolve().parents[2]
FILES = ROOT / "docs" / "deploy" / "prometheus"
ALERTS, DASHBOARD = FILES / "alerts.yml", FILES / "grafana.json"

needs_promtool = pytest.mark.skipif(
    shutil.which("promtool") is None,
    reason="promtool is missing: ./dev setup installs it, as root (Debian package prometheus)",
)


def promtool(*words: str | Path, given: str = "") -> None:
    done = subprocess.run(
        ["promtool", *map(str, words)], input=given, capture_output=True, text=True, timeout=60
    )
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.system
@needs_promtool
def test_the_rules_are_valid_and_alert_when_they_should(tmp_path: Path) -> None:
    promtool("check", "config", "--syntax-only", FILES / "prometheus.yml")
    cases = (Path(__file__).parent / "alerts_test.yml").read_text()
    (tmp_path / "cases.yml").write_text(cases.replace("ALERTS", str(ALERTS)))
    promtool("test", "rules", tmp_path / "cases.yml")


def expressions() -> Iterator[str]:
    for group in yaml.safe_load(ALERTS.read_text())["groups"]:
        yield from (rule["expr"] for rule in group["rules"])
    for panel in json.loads(DASHBOARD.read_text())["panels"]:
        yield from (target["expr"] for target in panel["targets"])


@pytest.mark.system
@needs_promtool
def test_the_expressions_of_the_dashboard_are_valid(tmp_path: Path) -> None:
    rules = "".join(
        f"  - record: panel_{number}\n    expr: {json.dumps(expression.replace('$job', 'j'))}\n"
        for number, expression in enumerate(expressions())
    )
    (tmp_path / "rules.yml").write_text(f"groups:\n- name: dashboard\n  rules:\n{rules}")
    promtool("check", "rules", tmp_path / "rules.yml")


@pytest.mark.system
@needs_promtool
def test_without_a_leader_the_dashboard_does_not_show_a_healthy_pool(tmp_path: Path) -> None:
    values = {"leader": "0", "peers": "3", "peers_online": "3"}
    panels = {p["title"]: p["targets"][0] for p in json.loads(DASHBOARD.read_text())["panels"]}
    targets = [panels[title] for title in ("Errors", "Warnings", "Peers offline")]
    assert all(target["instant"] for target in targets), "or the last value stays for hours"
    case = {
        "interval": "1m",
        "input_series": [
            {"series": f'gd2raft_{name}{{job="$job"}}', "values": n} for name, n in values.items()
        ],
        "promql_expr_test": [{"expr": target["expr"], "exp_samples": []} for target in targets],
    }
    (tmp_path / "cases.yml").write_text(json.dumps({"tests": [case]}))
    promtool("test", "rules", tmp_path / "cases.yml")


@pytest.mark.real
def test_rules_and_dashboard_use_only_exported_metrics_that_have_a_help_text(
    tmp_path_factory: pytest.TempPathFactory,
) -> None:
    with open_pool(1, tmp_path_factory.mktemp("p")) as pool:
        values = pool.start()[0].text("/metrics")
    ours = "".join(
        line + "\n" for line in values.splitlines() if re.match(r"(# \w+ )?gd2raft_", line)
    )
    known = set(re.findall(r"^# TYPE (\w+)", ours, re.M)) | set(re.findall(r"^\w+", ours, re.M))
    named = set(re.findall(r"(?<!:)gd2raft_\w+", " ".join(expressions())))
    assert named <= known
    assert set(re.findall(r"^# TYPE (\w+)", ours, re.M)) == set(
        re.findall(r"^# HELP (\w+) \S", ours, re.M)
    )
    if shutil.which("promtool"):
        promtool("check", "metrics", given=ours)


def ramp(start: int, step: int, stop: int = 1000) -> list[int]:
    """Return the used thousandths of a disk, every five minutes for three hours."""
    return [min(stop, start + step * number) for number in range(37)]


@pytest.mark.system
@needs_promtool
def test_a_set_may_rest_at_its_reserve_beside_one_with_room(tmp_path: Path) -> None:
    volumes = {
        "approaches": ([ramp(800, 2), ramp(100, 0)], ""),
        "rests": ([ramp(850, 2, 905), ramp(100, 1)], ""),
        "keeps-filling": ([ramp(900, 1), ramp(100, 0)], "FullSoon"),
        "overrun": ([ramp(960, 0), ramp(100, 0)], "FillingUp"),
        "all-fill": ([ramp(650, 2), ramp(600, 2)], "FullSoon"),
        "all-full": ([ramp(900, 0), ramp(870, 0)], "FillingUp"),
        "one-set": ([ramp(850, 1)], "FillingUp FullSoon"),
    }
    series, expected = {}, []
    for name, (sets, alerts) in volumes.items():
        for number, used in enumerate(sets):
            figures = {"used": used, "free": [1000 - n for n in used], "size": [1000] * len(used)}
            for what, values in figures.items():
                for of, label in (("brick", "brick"), ("volume", "subvolume")):
                    key = f'gd2raft_{of}_{what}_bytes{{volume="{name}", {label}="{number}"}}'
                    series[key] = " ".join(map(str, values))
        expected += [f'{{volume="{name}", alertname="GlusterBrick{a}"}}' for a in alerts.split()]
    firing = {
        "expr": 'max by (volume, alertname) (max_over_time(ALERTS{alertstate="firing", brick="0"}[3h]))',
        "eval_time": "3h",
        "exp_samples": [{"labels": labels, "value": 1} for labels in expected],
    }
    case = {
        "interval": "5m",
        "input_series": [{"series": key, "values": values} for key, values in series.items()],
        "promql_expr_test": [firing],
    }
    cases = {"rule_files": [str(ALERTS)], "evaluation_interval": "5m", "tests": [case]}
    (tmp_path / "cases.yml").write_text(json.dumps(cases))
    promtool("test", "rules", tmp_path / "cases.yml")
