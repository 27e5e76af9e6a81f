import { execFile, spawn } from 'node:child_process'
import { closeSync, mkdirSync, openSync, renameSync, statSync } from 'node:fs'
import { readlink, realpath } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { listVolumeMounts, type VolumeMount } from '../../../lib/common/index.ts'
import { errorFromRecord, RoostError } from '../../../overlay/index.ts'
import type { MountRequest } from '../../../overlay/contract/index.ts'

/** An unlisted symbolic link in a mount's root. Reading it saves everything and returns a `MountStatus` as JSON. */
export const STATUS_NAME = '.roost-mount'
/** Tells `roost fs mount` that it is the background process, and gets a `MountOrder` from its parent. */
export const CHILD_VARIABLE = 'ROOST_MOUNT_CHILD'
/** Makes glibc reuse the memory of chunks, instead of returning it and faulting it in again. */
const MALLOC_ENV = { MALLOC_MMAP_THRESHOLD_: String(2 ** 22), MALLOC_TRIM_THRESHOLD_: String(2 ** 26) }
const LOG_BYTES_MAX = 2 ** 20
const LINKS_COUNT_MAX = 40

export interface MountStatus {
  readonly pid: number
  /** How often changes have been refused since mounting. */
  readonly lostCount: number
  readonly lastLoss: string
  /** Why some changes are still waiting to be saved, if any are. */
  readonly unsaved?: string
}

/** What a job's mount needs besides its arguments. Credentials must not appear on a command line. */
export interface MountOrder extends Pick<MountRequest, 'account' | 'fence' | 'isCovered'> {
  readonly headers?: Readonly<Record<string, string>>
  readonly recoveryDirectory?: string
}

/** Runs a `roost fs mount` command line in the background, and returns its process id once it has mounted. */
export async function startMountProcess(
  args: readonly string[],
  order: MountOrder,
  logFile: string,
  warn?: (message: string) => void,
): Promise<number> {
  mkdirSync(dirname(logFile), { recursive: true, mode: 0o700 })
  if ((statSync(logFile, { throwIfNoEntry: false })?.size ?? 0) > LOG_BYTES_MAX) renameSync(logFile, `${logFile}.old`)
  const log = openSync(logFile, 'a', 0o600)
  const child = spawn(
    process.execPath,
    ['--max-semi-space-size=16', '--heap-growing-percent=50', process.argv[1] ?? '', ...args],
    {
      detached: true,
      stdio: ['ignore', 'ignore', log, 'ipc'],
      env: { ...MALLOC_ENV, ...process.env, [CHILD_VARIABLE]: '1' },
    },
  )
  closeSync(log)
  try {
    return await new Promise((resolve, reject) => {
      child.on('message', (message) => {
        if (typeof message === 'number') resolve(message)
        else if (typeof message === 'string') warn?.(message)
        else reject(errorFromRecord(message))
      })
      child.on('error', reject)
      child.on('close', () =>
        reject(new RoostError('MOUNT_FAILED', 'the mount process exited', { hint: `see ${logFile}` })),
      )
      child.send(order)
    })
  } finally {
    if (child.connected) child.disconnect()
    child.unref()
  }
}

/** Finds the volume that is mounted at a directory, without entering it. */
export async function findMount(directory: string): Promise<VolumeMount | undefined> {
  const mounts = listVolumeMounts()
  let path = resolve(directory)
  for (let count = 0; count < LINKS_COUNT_MAX; count++) {
    const parent = await realpath(dirname(path)).catch(() => dirname(path))
    const mount = mounts.findLast((one) => one.directory === join(parent, basename(path)))
    const target = mount ? undefined : await readlink(path).catch(() => undefined)
    if (target === undefined) return mount
    path = resolve(parent, target)
  }
  return undefined
}

/** Makes a mount save everything. Returns undefined if its process has died. */
export function syncMount(directory: string): Promise<MountStatus | undefined> {
  // Waiting in the daemon's thread pool could starve the disk writes that the mount is waiting for.
  const options = { cwd: '/', env: { PATH: process.env['PATH'], LC_ALL: 'C' } }
  return new Promise<string>((resolve, reject) =>
    execFile('readlink', ['-v', join(directory, STATUS_NAME)], options, (error, stdout, stderr) => {
      if (!error || /not connected|connection abort/.test(stderr)) resolve(stdout)
      else
        reject(
          new RoostError(
            'MOUNT_FAILED',
            `cannot reach the mount at ${directory}: ${stderr.split(': ').at(-1)?.trim()}`,
          ),
        )
    }),
  ).then((text) => (text ? (JSON.parse(text) as MountStatus) : undefined))
}

/** Throws unless everything that was written to a mount has been saved. */
export function requireSaved(source: string, status: MountStatus | undefined, logFile?: string): void {
  if (!status)
    throw new RoostError('WRITES_LOST', `the process that served ${source} died, so the latest writes may be lost`)
  const reason = status.unsaved ?? (status.lostCount > 0 ? status.lastLoss : undefined)
  if (reason !== undefined)
    throw new RoostError(
      'WRITES_LOST',
      `some writes to ${source} were not saved: ${reason}`,
      logFile ? { hint: `\`roost doctor\` shows where they are kept, and ${logFile} has the details` } : {},
    )
}
