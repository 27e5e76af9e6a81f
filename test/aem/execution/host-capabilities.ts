import { readFileSync } from 'node:fs'
import { findCgroups } from '../../../aem/execution/cgroup/find.ts'
import type { HostCapabilities } from '../../../aem/execution/index.ts'
import { ForkServer } from '../../../aem/execution/shim/fork-server.ts'

/** The test machine's capabilities, probed separately so that each can be tested alone. */

const read = (file: string): string => {
  try {
    return readFileSync(file, 'utf8')
  } catch {
    return ''
  }
}

/** Probes one cgroup version, even if the machine has both. */
const cgroupsOf = async (version: 1 | 2): Promise<HostCapabilities['cgroups']> => {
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
export const forkServer = await ForkServer.open()

export interface NamedCapabilities {
  readonly name: string
  readonly capabilities: HostCapabilities
}

/** The ways of tracking processes that work here. Scanning /proc always does. */
export const allCapabilities: readonly NamedCapabilities[] = [
  ...(cgroupsV1 ? [{ name: 'cgroup v1', capabilities: { cgroups: cgroupsV1, forkServer } }] : []),
  ...(cgroupsV2 ? [{ name: 'cgroup v2', capabilities: { cgroups: cgroupsV2, forkServer } }] : []),
  ...(forkServer ? [{ name: 'a subreaper', capabilities: { forkServer } }] : []),
  { name: 'a scan of /proc', capabilities: {} },
]

/** Warn about skipped tests, so that they are not mistaken for passes. */
for (const [name, found] of Object.entries({ 'cgroup v1': cgroupsV1, 'cgroup v2': cgroupsV2, subreaper: forkServer }))
  if (!found) console.warn(`${name} is not available: its tests are skipped`)
