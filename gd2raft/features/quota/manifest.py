"""Lists what quota adds to the daemon."""

from gd2raft.core import model
from gd2raft.core.keyspace import KeySpace
from gd2raft.extension.feature import Feature
from gd2raft.features.quota import (
    admission,
    crawl,
    exceeded,
    gluster_cli,
    gluster_list,
    limit_step,
    metrics,
    pool_file,
    queries,
    rest,
    root_step,
    sharding,
)
from gd2raft.features.quota.commands import (
    amendments,
    disable,
    edit,
    enable,
    inodes_enable,
    limit,
    remove,
)
from gd2raft.features.quota.quotad import QUOTAD
from gd2raft.features.quota.records import QuotaLimits

FEATURE = Feature(
    name="quota",
    records=(KeySpace(model.QUOTAS, QuotaLimits), KeySpace(exceeded.KEY, exceeded.AllReached)),
    commands=[each.COMMAND for each in (enable, disable, edit, inodes_enable, limit, remove)],
    amend={
        "volume-clone": amendments.refuse_clone,
        "volume-delete": amendments.delete_limits,
        "volume-expand": amendments.limit_new_bricks,
        "volume-reset": amendments.keep_deem_statfs,
    },
    health=(exceeded.CHECK, sharding.CHECK),
    pool_file=(pool_file.SECTION,),
    admission=(admission.RESOLVE_PATH,),
    rules=(sharding.RULE,),
    routes=rest.ROUTES,
    gluster_cli={gluster_cli.NUMBER: gluster_cli.PROCEDURE},
    steps=(limit_step.STEP, root_step.STEP),
    queries=(queries.RESOLVE, queries.CREATE, queries.USED, queries.COUNTING, exceeded.ON_BRICKS),
    services=(QUOTAD.service(),),
    volfiles=(QUOTAD.volfiles(), crawl.VOLFILES),
    controllers=(crawl.CONTROLLER, crawl.ORPHANS, gluster_list.CONTROLLER, exceeded.CONTROLLER),
    metrics=(metrics.collect,),
)
