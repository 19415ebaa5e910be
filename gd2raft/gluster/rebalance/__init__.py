"""Runs this peer's part of a rebalance or a remove-brick.

Both are *jobs*. A command only stores the job's record. Each peer that the record names then works
on its own, and stores its result when it has ended. docs/design/migration.md explains why each step
is safe. This overview follows one remove-brick through the code.

1. `remove-brick start` (commands/remove_brick_start.py) marks the bricks as leaving. It stores a
   `Job` (core/volumes/jobs.py), for which core/volumes/careful_migration.py chooses the movers.
2. Each peer's reconciler (gluster/reconciler.py) passes the volume to `Rebalances` in tracker.py,
   which follows the job until the store has this peer's result. own_part.py says whether it may
   run now. notes.py keeps the progress on disk, so that the job survives a restart of the daemon.
3. start_delay.py waits until clients have loaded their new volfile, and brick_readiness.py until
   every brick answers. Meanwhile, migrating_mounts.py makes the mounts cache less.
4. The job's first peer starts a worker process (workers.py), which gives all directories their new
   layouts (migration/preparation.py). Clients then get a new graph (daemon/controllers/
   layout_graphs.py). worker_runs.py acts on the last report of each worker.
5. In a careful job, each peer then starts a worker that moves its share of the files
   (migration/mover.py).
6. results.py stores each peer's result. If the careful mover has left files and the job may be
   handed over, the last peer instead starts the job again: first at step 5 for the misplaced files
   of the remaining sets, and then at step 4 for GlusterFS's process. While clients are connected,
   that needs consent.
7. That process is a supervised service (process.py). It can list the wrong set (process_log.py),
   hang (stall.py), or leave wrong modes after an interruption (half_moved.py). process_runs.py
   restarts it, and the tracker repairs the files.
8. `remove-brick commit` (commands/remove_brick_commit.py) checks the results, has the peers inspect
   the leaving bricks (steps/brick_emptied.py), and removes those bricks from the volume.

The tracker pauses steps 4 to 7 while a brick of the volume is offline. It stops the job if damage
is found in a set that the job reads (core/volumes/job_damage.py).
"""
