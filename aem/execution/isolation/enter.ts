import { readFileSync, readlinkSync } from 'node:fs'
import { RoostError } from '../../../overlay/index.ts'
import { enterCommand, type EnterOptions } from './enter-command.ts'
import { findTools } from './tools.ts'

/** A unit's namespaces other than the user namespace, as named in /proc/PID/ns. */
const NAMESPACES = ['mnt', 'uts', 'ipc', 'net', 'pid', 'cgroup']

/**
 * Returns a prefix that runs a command in the namespaces of process `pid`, with no more privileges than it has. Throws
 * `UNIT_FAILED` if Perl is missing.
 */
export function enterView(pid: number, step: Omit<EnterOptions, 'namespaces'>): readonly string[] {
  const perl = findTools(process.env['PATH'] ?? '')?.perl
  if (perl === undefined)
    throw new RoostError('UNIT_FAILED', 'cannot enter an isolated unit on this node: Perl is missing')
  const own = NAMESPACES.filter((name) => isSeparate(pid, name))
  return enterCommand(perl, { ...step, namespaces: ['user', ...own].map((name) => `/proc/${pid}/ns/${name}`) })
}

/**
 * Returns whether the view of process `pid` is complete. Until then, its mount namespace still has the host's files.
 * Both isolators finish with a read-only file system of their own as the only root.
 */
export function hasCompleteView(pid: number): boolean {
  const [root, ...others] = rootMountsOf(pid)
  if (!root?.isReadOnly || others.length > 0) return false
  return rootMountsOf('self').every(({ device }) => device !== root.device)
}

function rootMountsOf(pid: number | 'self'): { readonly device: string | undefined; readonly isReadOnly: boolean }[] {
  const mounts = readFileSync(`/proc/${pid}/mountinfo`, 'utf8').matchAll(/^\d+ \d+ (\S+) \S+ \/ (r[ow])/gm)
  return Array.from(mounts, ([, device, access]) => ({ device, isReadOnly: access === 'ro' }))
}

function isSeparate(pid: number, namespace: string): boolean {
  return readlinkSync(`/proc/${pid}/ns/${namespace}`) !== readlinkSync(`/proc/self/ns/${namespace}`)
}
