"""The Kubernetes project's conformance suite for CSI drivers."""

import json
import re

import kubernetes_tools
import pytest
from kit.csi import Driver
from kit.pool import open_pool

pytestmark = [pytest.mark.real, pytest.mark.long, pytest.mark.timeout(3600)]

WITH_SECRETS = (
    *("CreateVolume", "DeleteVolume"),
    *("ControllerExpandVolume", "ControllerValidateVolumeCapabilities"),
)


def test_csi_sanity_passes(tmp_path_factory: pytest.TempPathFactory) -> None:
    if why := kubernetes_tools.why_not("go"):
        pytest.skip(why)
    sanity, directory = kubernetes_tools.go_program("csi-sanity"), tmp_path_factory.mktemp("p")
    secrets, parameters = directory / "secrets", directory / "parameters"
    with open_pool(1, directory, "namespaces", spare=1) as pool, Driver(pool.start()) as driver:
        secrets.write_text(json.dumps({f"{call}Secret": driver.secrets for call in WITH_SECRETS}))
        parameters.write_text("volume: gv0")
        options = [f"--csi.endpoint={driver.socket}", f"--csi.secrets={secrets}"]
        options += ["--csi.mountdir=/run/target", "--csi.stagingdir=/run/staging"]
        options += [f"--csi.testvolumeparameters={parameters}", "--ginkgo.no-color"]
        done = driver.machine.run([sanity, *options], 600)
        print(done.stdout, done.stderr)
        assert done.returncode == 0
        assert int(re.findall(r"(\d+) Passed", done.stdout)[0]) >= 35
        assert pool[0].get("/v1/quota/gv0/limit") == []
        driver.clients(0)
