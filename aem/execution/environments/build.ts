import { createHash } from 'node:crypto'
import { constants, createReadStream } from 'node:fs'
import { copyFile, mkdir, truncate, writeFile, appendFile, stat } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { RoostError } from '../../../overlay/index.ts'
import {
  bytesText,
  ENV_CHARS_MAX,
  ENVIRONMENT_ARCHIVE,
  environmentKindOf,
  type EnvFrom,
  type UnitExit,
  type UnitGpu,
} from '../../protocol/index.ts'
import type { Cgroup } from '../cgroup/index.ts'
import { confinedPrefix } from '../confinement.ts'
import { bytesIn } from '../disk-quotas.ts'
import { withGpuVariables } from '../gpus/index.ts'
import type { HostCapabilities } from '../host-capabilities.ts'
import { packEnvironment } from '../isolation/index.ts'
import { MemoryLimit } from '../memory-limit.ts'
import { userNameOf } from '../user-account.ts'
import { SCRIPTS } from '../scripts/index.ts'
import { startShellShim, watchWrapper, type StartedShim } from '../shim/index.ts'
import { openFile } from '../staging/index.ts'
import { helperPath } from '../system/index.ts'
import type { UnitDirectory } from '../unit-directory.ts'
import { requireNotCancelled, type Unit } from '../unit.ts'
import { parseActivation } from './activation.ts'

/** How much of the end of a build's output is kept. */
const LOG_BYTES_MAX = 64 * 1024
/** The length of a summary, which must fit into the reason for a unit's failure. */
const SUMMARY_CHARS = 280
/** Shorter secrets are not masked: they are settings such as `1`, and masking them would garble the log. */
const MASKED_CHARS_MIN = 6

/** A failed build. The unit keeps its directory, because its stderr has the tool's output. */
export class BuildError extends RoostError {
  constructor({ file }: EnvFrom, why: string) {
    super('UNIT_FAILED', `cannot build the environment from ${file}: ${why}`)
  }
}

export interface Build {
  /** The unit whose user, isolation and limits the build gets. */
  readonly unit: Unit
  readonly unitDirectory: UnitDirectory
  readonly envFrom: EnvFrom
  /** The path of uv or micromamba. */
  readonly tool: string
  /** The variables for the tool, including the secret ones. */
  readonly variables: Readonly<Record<string, string>>
  readonly capabilities: HostCapabilities
  /** The disk space for the environment and its downloads. */
  readonly bytesMax: number
}

/** The time limit of a build. It allows for compiling large packages, and ends a build whose daemon never returns. */
const BUILD_HOURS_MAX = 4
const GRACE_MS = 1_000
const LOG_INTERVAL_MS = 500
const DISK_INTERVAL_MS = 10_000

/**
 * Builds an environment in a new directory and returns its variables. Installing packages runs their code, so the tool
 * runs under a shim, confined like the unit. The caller must end the directory's processes, whatever the outcome.
 */
export async function runBuild(directory: UnitDirectory, build: Build): Promise<Record<string, string>> {
  const { unit, unitDirectory, envFrom, variables, bytesMax } = build
  await copyArchive(directory, build)
  const secrets = Object.keys(variables).flatMap((name) => unit.secrets?.variables[name] ?? [])
  const activity = (unit.activity = `building the environment from ${envFrom.file}`)
  let log = ''
  const copiedToolBytes = unit.confinement ? (await stat(build.tool)).size : 0
  const cgroup = await makeCgroup(directory, build)
  const memoryLimit = MemoryLimit.of({ order: unit.order, directory, cgroup }, build.capabilities.cgroups)
  const ended = (await startTool(directory, build, cgroup)).ended.then(() => true)
  for (let hasEnded = false, measuredMs = performance.now(); !hasEnded;) {
    hasEnded = await Promise.race([ended, sleep(LOG_INTERVAL_MS, false)])
    requireNotCancelled(unit)
    if (memoryLimit?.isDue) await memoryLimit.enforce()
    log = await readBuildLog(directory.stream('stderr'), secrets)
    if (lastLineOf(log) !== '') unit.activity = `${activity}: ${lastLineOf(log)}`
    if (!hasEnded && performance.now() - measuredMs < DISK_INTERVAL_MS) continue
    if ((await bytesIn([directory.path])) - copiedToolBytes > bytesMax)
      throw new BuildError(envFrom, `it exceeds this node's limit of ${bytesText(bytesMax)} (plugins.aem.environments)`)
    measuredMs = performance.now()
  }
  const exit = directory.readExit()
  if (exit?.kind === 'unstartable') throw new RoostError('UNIT_FAILED', exit.reason)
  if (exit?.kind !== 'exited' || exit.code !== 0) {
    await appendFile(unitDirectory.stream('stderr'), log)
    throw new BuildError(envFrom, failureText(exit, log, unit))
  }
  await truncate(directory.stream('stderr'))
  const output = await text(createReadStream(directory.stream('stdout'), { end: ENV_CHARS_MAX }))
  return parseActivation(output, directory.work)
}

/** Copies the archive out of the sandbox, and checks it against the signed hash, which is part of the cache key. */
async function copyArchive({ work }: UnitDirectory, { unitDirectory, envFrom }: Build): Promise<void> {
  const source = await openFile(unitDirectory.work, ENVIRONMENT_ARCHIVE)
  if (source === undefined) throw new BuildError(envFrom, `${ENVIRONMENT_ARCHIVE} is not in the sandbox`)
  const [copy, hash] = [join(work, 'files.tar'), createHash('sha256')]
  await writeFile(copy, source.createReadStream()).finally(() => source.close())
  await pipeline(createReadStream(copy), hash)
  if (hash.digest('hex') !== envFrom.sha256) throw new BuildError(envFrom, 'its files differ from what was submitted')
}

async function startTool(directory: UnitDirectory, build: Build, cgroup: Cgroup | undefined): Promise<StartedShim> {
  const { unit, envFrom, variables, capabilities } = build
  const { confinement, order } = unit
  const { work, tmp, view } = directory
  const path = helperPath()
  const home = confinement ? '/tmp' : tmp
  const env = {
    PATH: path,
    LANG: 'C.UTF-8',
    USER: userNameOf(confinement),
    ...confinement?.image?.env,
    ...variables,
    HOME: home,
    TMPDIR: home,
    PWD: work,
  }
  // Installers look for the driver to choose between GPU and CPU builds.
  const gpus = { devices: isolatedGpusOf(unit) }
  const { packed, unpack } = packEnvironment(gpus.devices.length > 0 ? withGpuVariables(env, gpus, confinement) : env)
  let [tool, wrapper] = [build.tool, [] as readonly string[]]
  if (confinement) {
    const { user } = confinement
    // The tool may be in a directory that isolation hides. tools.ts has checked that a copy works.
    tool = join('/tmp', basename(build.tool))
    await copyFile(build.tool, join(tmp, basename(tool)), constants.COPYFILE_FICLONE)
    await mkdir(view)
    if (user) await directory.changeOwner(user)
    const own = { work, tmp, cwd: work, root: view, socketDirectory: undefined, peersDirectory: undefined }
    const hostMounts = confinement.gpuAccess?.mounts ?? []
    wrapper = watchWrapper(directory.path, confinedPrefix(capabilities.isolator!, confinement, { ...own, hostMounts }))
  }
  const script = ['/bin/sh', '-c', SCRIPTS['build-environment.sh'], 'roost-build']
  const shim = {
    dir: directory.path,
    path,
    timeMs: BUILD_HOURS_MAX * 3_600_000,
    graceMs: GRACE_MS,
    priority: capabilities.priority?.prefixFor(order),
    run: [...(confinement?.image ? [] : unpack), ...script, environmentKindOf(envFrom.file), tool],
    ...(cgroup && { cgroup: cgroup.shimLines }),
    ...(confinement && { wrapper }),
  }
  // The fork server is not used: it reuses its shims, whose later units the cleanup of this build would kill.
  return startShellShim({ shim, cwd: work, env: { ...packed, PATH: path, ROOST_SANDBOX: work } })
}

/** Returns the GPUs that an isolated unit and its build can see. */
export function isolatedGpusOf({ order, confinement }: Unit): readonly UnitGpu[] {
  return (confinement && (order.devices ?? confinement.unallocatedGpus)) ?? []
}

/** Creates a cgroup with the unit's limits. Like a unit, a build runs without one if that fails. */
async function makeCgroup(directory: UnitDirectory, { unit, capabilities }: Build): Promise<Cgroup | undefined> {
  const { cores, limits } = unit.order
  const isGuest = capabilities.priority?.appliesTo(unit.order)
  const cgroup = await capabilities.cgroups
    ?.make(basename(directory.path), { cores, isGuest, ...limits })
    .catch(() => undefined)
  if (cgroup) await directory.writeCgroup(cgroup.record)
  return cgroup
}

function failureText(exit: UnitExit | undefined, log: string, { confinement }: Unit): string {
  if (exit?.kind === 'timeout') return `it took more than ${BUILD_HOURS_MAX} hours`
  if (exit?.kind === 'oom') return "it exceeded the job's memory limit"
  if (exit?.kind !== 'exited') return 'the build was killed'
  const hint = confinement?.hasNetwork === false ? ' (the job has no network; downloads need --network)' : ''
  return `${errorOf(log) || `the tool exited with ${exit.code}`}${hint}`
}

/** Returns the last complete lines of a build's output. Masks secrets, which tools may print as part of a URL. */
async function readBuildLog(file: string, secrets: readonly string[]): Promise<string> {
  const start = Math.max(0, (await stat(file)).size - LOG_BYTES_MAX)
  const tail = await text(createReadStream(file, { start, end: start + LOG_BYTES_MAX }))
  const lines = tail.slice(start > 0 ? tail.indexOf('\n') + 1 : 0, tail.lastIndexOf('\n') + 1)
  return secrets
    .filter(({ length }) => length >= MASKED_CHARS_MIN)
    .reduce((masked, secret) => masked.replaceAll(secret, '***'), lines)
}

function lastLineOf(log: string): string {
  return oneLine(log.trimEnd().split('\n').at(-1) ?? '').slice(0, SUMMARY_CHARS)
}

/** Returns the tool's error on one line, or else the end of its output. All members see it, so URLs are cut. */
export function errorOf(output: string): string {
  const log = output.replaceAll(/(:\/\/)(?:[^\s/]*@)?([^\s/?]*)\S*/g, '$1$2/...')
  const start = log.search(/^ *(error|critical|×)/im)
  return start === -1 ? oneLine(log).slice(-SUMMARY_CHARS) : oneLine(log.slice(start)).slice(0, SUMMARY_CHARS)
}

function oneLine(lines: string): string {
  return lines.replaceAll(/[\s\p{Cc}×─-╿▶]+/gu, ' ').trim()
}
