"""The table of the gRPC calls that the driver answers, including the kubelet's registration."""

import logging
import socket
from collections.abc import Callable
from importlib.metadata import version
from pathlib import Path
from typing import Any

from gd2cli.csi.controller import Controller
from gd2cli.csi.generated import csi_pb2 as csi
from gd2cli.csi.generated import registration_pb2 as registration
from gd2cli.csi.node import Node
from gd2cli.transport.wire import Endpoint

NAME = "csi.gd2raft"
PLUGIN = ({"service": {"type": "CONTROLLER_SERVICE"}}, {"volume_expansion": {"type": "ONLINE"}})
CONTROLLER = ("CREATE_DELETE_VOLUME", "EXPAND_VOLUME", "SINGLE_NODE_MULTI_WRITER")
NODE = ("GET_VOLUME_STATS", "SINGLE_NODE_MULTI_WRITER")
SERVICES = [s for file in (csi, registration) for s in file.DESCRIPTOR.services_by_name.values()]

Call = Callable[[Any], object]


def table(peers: tuple[Endpoint, ...], kubelet: Path, driver_socket: Path) -> dict[str, Call]:
    controller, node, release = Controller(peers), Node(peers, kubelet), version("gd2raft")
    return {
        "GetInfo": lambda _: registration.PluginInfo(
            type="CSIPlugin", name=NAME, endpoint=str(driver_socket), supported_versions=["1.0.0"]
        ),
        "NotifyRegistrationStatus": _log_registration,
        "GetPluginInfo": lambda _: csi.GetPluginInfoResponse(name=NAME, vendor_version=release),
        "GetPluginCapabilities": lambda _: csi.GetPluginCapabilitiesResponse(capabilities=PLUGIN),
        "Probe": lambda _: csi.ProbeResponse(ready={"value": True}),
        "ControllerGetCapabilities": lambda _: csi.ControllerGetCapabilitiesResponse(
            capabilities=[{"rpc": {"type": name}} for name in CONTROLLER]
        ),
        "CreateVolume": controller.create,
        "ControllerExpandVolume": controller.expand,
        "DeleteVolume": controller.delete,
        "ValidateVolumeCapabilities": controller.validate,
        "NodeGetInfo": lambda _: csi.NodeGetInfoResponse(node_id=socket.gethostname()),
        "NodeGetCapabilities": lambda _: csi.NodeGetCapabilitiesResponse(
            capabilities=[{"rpc": {"type": name}} for name in NODE]
        ),
        "NodePublishVolume": node.publish,
        "NodeUnpublishVolume": node.unpublish,
        "NodeGetVolumeStats": node.stats,
    }


def _log_registration(status: registration.RegistrationStatus) -> object:
    if status.plugin_registered:
        logging.info("the kubelet has registered the driver")
    else:
        logging.error("the kubelet refused the driver: %s", status.error)
    return registration.RegistrationStatusResponse()
