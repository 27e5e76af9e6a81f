import { once } from 'node:events'
import { mkdir, readdir, realpath } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join, posix, resolve } from 'node:path'
import { RECOVERED_DIRECTORY } from '../../lib/common/disk/index.ts'
import { listVolumeMounts } from '../../lib/common/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { asRoostError, isSystemDirectory, RoostError } from '../../overlay/index.ts'
import { parseLongDurationMs } from '../../lib/terminal/index.ts'
import {
  CHILD_VARIABLE,
  detach,
  findMount,
  mountProblem,
  requireSaved,
  startMountProcess,
  syncMount,
  type MountOrder,
} from '../mount/control/index.ts'
import { GridFiles } from './grid-files.ts'
import { gridPath, parseGridPath, textOf, type GridPath } from './grid-path.ts'

/** Limits how fast a failing mount can fill its log. */
const LOG_LINES_PER_HOUR_MAX = 1_000

export interface MountOptions {
  readonly readOnly?: true
  readonly stale?: true
  readonly allowOther?: true
  readonly syncClose?: true
  readonly foreground?: true
  readonly timeout: string
}

interface Target extends GridPath {
  readonly directory: string
}

/** `roost fs mount`: mounts a volume, or lists the mounts. */
export async function mount(
  context: CommandContext,
  source: string | undefined,
  directory: string | undefined,
  options: MountOptions,
): Promise<void> {
  const { output } = context
  if (source === undefined) return listMounts(context)
  if (directory === undefined)
    throw new RoostError('USAGE', 'missing the directory to mount on', { hint: `run \`roost fs mount ${source} DIR\`` })
  if (process.env[CHILD_VARIABLE] && process.send) return serveForParent(context, source, directory, options)
  timeoutOf(options)
  const target = await prepare(source, directory)
  const report = (pid: number): void => {
    output.document({ ...target, pid })
    output.line(`mounted ${textOf(target)} on ${target.directory}`)
    if (isSystemDirectory(target.directory))
      output.progress(
        `nodes cannot mount a volume at ${target.directory}, a system directory, so jobs that you submit from it do not run in it; for that, mount it in your home directory or below /mnt`,
        'warning',
      )
  }
  if (options.foreground) return serve(context, target, options, {}, () => report(process.pid))
  report(
    await startMountProcess(process.argv.slice(2), {}, logFileOf(context), (text) =>
      context.output.progress(`warning: ${text}`, 'warning'),
    ),
  )
}

/** `roost fs unmount`: saves all writes and unmounts. It fails, after unmounting, if any write was lost. */
export async function unmount(
  context: CommandContext,
  directory: string,
  { force }: { readonly force?: true },
): Promise<void> {
  const found = await findMount(directory)
  if (!found)
    throw new RoostError('ENOENT', `no volume is mounted on ${directory}`, {
      hint: '`roost fs mount` lists the mounts',
    })
  const status = found.isReadOnly
    ? undefined
    : await syncMount(found.directory).catch((thrown: unknown) => {
        if (!force)
          throw new RoostError('MOUNT_FAILED', asRoostError(thrown).message, { hint: 'use --force to unmount anyway' })
        return undefined
      })
  if (status?.unsaved && !force)
    throw new RoostError('EBUSY', `${directory} has writes that cannot be saved now: ${status.unsaved}`, {
      hint: 'try again when the grid is back, or use --force to keep them as recovered files on this machine',
    })
  await detach(found.directory, { isLazy: force === true || (!status && !found.isReadOnly) })
  context.output.line(`unmounted ${found.directory}`)
  if (!found.isReadOnly) requireSaved(textOf(found), status, logFileOf(context))
  context.output.document(found)
}

function listMounts({ output }: CommandContext): void {
  const mounts = listVolumeMounts()
  output.document({ mounts })
  if (mounts.length === 0) return output.progress('no volumes are mounted')
  const rows = mounts.map((one) => ({
    volume: textOf(one),
    directory: one.directory,
    mode: one.isReadOnly ? 'ro' : 'rw',
  }))
  output.table(rows, ['volume', 'directory', 'mode'])
}

/** Checks the arguments, and makes sure that the directory exists and is free. */
async function prepare(source: string, directory: string): Promise<Target> {
  const { volume, path } = parseGridPath(source) ?? parseGridPath(`${source}:`) ?? gridPath(source)
  const problem = mountProblem()
  if (problem) throw problem
  const mounted = await findMount(directory)
  if (mounted && (await syncMount(mounted.directory)))
    throw new RoostError('EBUSY', `${textOf(mounted)} is already mounted on ${directory}`, {
      hint: `run \`roost fs unmount ${directory}\` first`,
    })
  if (mounted) await detach(mounted.directory, { isLazy: true })
  const names = await mkdir(directory, { recursive: true })
    .then(() => readdir(directory))
    .catch((cause: Error) => {
      throw new RoostError('MOUNT_FAILED', `cannot mount on ${directory}: ${cause.message}`, {
        cause,
        hint: 'choose an empty directory that you own',
      })
    })
  if (names.length > 0)
    throw new RoostError('ENOTEMPTY', `${directory} is not empty`, {
      hint: 'a mount would hide its files; choose another directory',
    })
  return { volume, path: posix.resolve(path), directory: await realpath(directory) }
}

async function serveForParent(
  context: CommandContext,
  source: string,
  directory: string,
  options: MountOptions,
): Promise<void> {
  const tell = (message: unknown): Promise<unknown> => new Promise((resolve) => process.send?.(message, resolve))
  const [order] = (await once(process, 'message')) as [MountOrder]
  try {
    await serve(context, await prepare(source, directory), options, order, (warning) => {
      if (warning) void tell(warning)
      void tell(process.pid)
    })
  } catch (thrown) {
    await tell(asRoostError(thrown).toJSON())
    throw thrown
  }
}

async function serve(
  context: CommandContext,
  target: Target,
  options: MountOptions,
  order: MountOrder,
  onMounted: (warning?: string) => void,
): Promise<void> {
  const { serveMount } = await import('../mount/index.ts')
  const account = order.account ?? { uid: process.getuid?.() ?? 0, gid: process.getgid?.() ?? 0 }
  let files = new GridFiles(context)
  const ending = new AbortController()
  process.on('SIGHUP', () => ending.abort())
  // A repeated signal must not end the process before its unsaved writes are on disk.
  process.on('SIGTERM', () => ending.abort())
  const status = await serveMount({
    ...target,
    fetch: context.fetch,
    headers: async (isStale) =>
      order.headers ?? (files = isStale ? new GridFiles(context) : files).headers(target.volume),
    fence: order.fence,
    isCovered: order.isCovered,
    recoveryDirectory: order.recoveryDirectory ?? resolve(context.stateDir ?? homedir(), RECOVERED_DIRECTORY),
    timeoutMs: timeoutOf(options),
    isReadOnly: options.readOnly === true || options.stale === true,
    isSyncClose: options.syncClose === true,
    ownership: { ...account, isShared: options.allowOther === true },
    signal: AbortSignal.any([context.signal, ending.signal]),
    log: loggerFor(target.directory),
    onMounted(warning) {
      // Do not keep another file system busy.
      process.chdir('/')
      if (warning) context.output.progress(`warning: ${warning}`, 'warning')
      onMounted(warning)
    },
  })
  requireSaved(textOf(target), status)
}

function timeoutOf(options: MountOptions): number {
  const timeoutMs = parseLongDurationMs(options.timeout)
  if (!timeoutMs)
    throw new RoostError('USAGE', `--timeout: invalid duration ${options.timeout}`, {
      hint: 'use a duration such as 30s or 10min',
    })
  return timeoutMs
}

function loggerFor(directory: string): (message: string) => void {
  let linesCount = 0
  setInterval(() => (linesCount = 0), 3_600_000).unref()
  // A log on a full disk must not end the mount.
  process.stderr.on('error', () => {})
  return (message) => {
    if (linesCount++ < LOG_LINES_PER_HOUR_MAX)
      process.stderr.write(`${new Date().toISOString()} ${directory}: ${JSON.stringify(message).slice(1, -1)}\n`)
  }
}

function logFileOf({ stateDir = homedir() }: CommandContext): string {
  return join(stateDir, 'mounts.log')
}
