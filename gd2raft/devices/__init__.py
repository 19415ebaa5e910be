"""Provisioning of bricks on this peer, from files on loop devices or from LVM thin pools.

This package deals with disks and external commands. It does not depend on volumes or the pool.
"""
