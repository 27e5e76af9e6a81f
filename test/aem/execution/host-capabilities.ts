import { readFileSync } from 'node:fs'
import { findCgroups } from '../../../aem/execution/cgroup/find.ts'
import type { ExecutionMeans } from '../../../aem/execution/index.ts'
import { Nursery } from '../../../aem/execution/shim/fork-server.ts'

/** The test machine's capabilities, probed separately so that each can be tested alone. */

const read = (file: string): string => {
  try {
    return readFileSync(file, 'utf8')
  } catch {
    return ''
  }
}

/** Probes one cgroup version, even if the machine has both. */
const cgroupsOf = async (version: 1 | 2): Promise<ExecutionMeans['cgroups']> => {
  const type = version === 1 ? ' - cgroup ' : ' - cgroup2 '
  const mounts = read('/proc/self/mountinfo').split('\n')
  const found = await findCgroups({
    mounts: mounts.filter((line) => line.includes(type)).join('\n'),
    memberships: read('/proc/self/cgroup'),
  })
  return found.driver
}

export const cgroupsV1 = await cgroupsOf(1)
export const cgroupsV2 = await cgroupsOf(2)
export const nursery = await Nursery.open()

export interface NamedMeans {
  readonly name: string
  readonly means: ExecutionMeans
}

/** The ways of tracking processes that work here. Scanning /proc always does. */
export const allMeans: readonly NamedMeans[] = [
  ...(cgroupsV1 ? [{ name: 'cgroup v1', means: { cgroups: cgroupsV1, nursery } }] : []),
  ...(cgroupsV2 ? [{ name: 'cgroup v2', means: { cgroups: cgroupsV2, nursery } }] : []),
  ...(nursery ? [{ name: 'a subreaper', means: { nursery } }] : []),
  { name: 'a scan of /proc', means: {} },
]

/** Warn about skipped tests, so that they are not mistaken for passes. */
for (const [name, found] of Object.entries({ 'cgroup v1': cgroupsV1, 'cgroup v2': cgroupsV2, subreaper: nursery }))
  if (!found) console.warn(`${name} is not available: its tests are skipped`)
