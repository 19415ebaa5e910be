"""Lists what the progress of refills adds to the daemon."""

from gd2raft.core.copies import refills
from gd2raft.core.keyspace import KeySpace
from gd2raft.extension.feature import Feature
from gd2raft.features.refill import commands, report, sampling, watch

FEATURE = Feature(
    name="refill",
    requires=("check",),
    records=(KeySpace(refills.PROGRESS, refills.Refills),),
    amend={"volume-delete": commands.delete_volume},
    routes=report.ROUTES,
    queries=(sampling.SAMPLE, sampling.TALLY),
    controllers=(watch.CONTROLLER,),
    metrics=(report.collect,),
)
