import type { Cgroup, CgroupRecord } from './cgroup.ts'
import { CgroupV1 } from './version-1.ts'
import { CgroupV2 } from './version-2.ts'

export type { Cgroup, CgroupDriver, CgroupRecord, CgroupUsage, ShimLine } from './cgroup.ts'
export { findCgroups } from './find.ts'
export { OomKills } from './oom-kills.ts'
export { OuterGroup } from './outer-group.ts'
export { CgroupPool } from './pool.ts'

/** Reopens a group that was created before the daemon restarted. */
export function reopen(record: CgroupRecord): Cgroup {
  return record.version === 1 ? new CgroupV1(record) : new CgroupV2(record)
}
