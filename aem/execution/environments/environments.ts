import { hash } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { Log, PluginCheck } from '../../../overlay/contract/index.ts'
import type { Attributes } from '../../../overlay/index.ts'
import {
  ENVIRONMENT_ARCHIVE,
  ENVIRONMENT_TOOLS_ATTRIBUTE,
  ENVIRONMENTS_ATTRIBUTE,
  environmentKindOf,
  environmentTag,
  environmentToolOf,
  submittedIdOf,
  type EnvFrom,
  UNISOLATED_TOOLS_ATTRIBUTE,
  trustDomainOf,
} from '../../protocol/index.ts'
import { unlessOverridden } from '../proxy-variables.ts'
import type { HostCapabilities } from '../host-capabilities.ts'
import type { UnitDirectory } from '../unit-directory.ts'
import { hasEnded, noteInOutput, requireNotCancelled, type BuiltEnvironment, type Unit } from '../unit.ts'
import { withProjectCode, writeBuiltEnvironment } from './activation.ts'
import { BuildError, isolatedGpusOf, runBuild } from './build.ts'
import { EnvironmentCache } from './cache.ts'
import { EnvironmentTools } from './tools.ts'

/** Variables that configure the installers, their network access, and the compilers that they run. */
const SETTINGS =
  /^((UV|PIP|CMAKE|CONDA_OVERRIDE|SETUPTOOLS_SCM)_\w+|(CONDA|MAMBA)_(CHANNEL\w+|OFFLINE|SSL_VERIFY)|CC|CXX|FC|(C|CPP|CXX|F|LD)FLAGS|CUDA_HOME|MAX_JOBS|SSL_CERT_(FILE|DIR)|(REQUESTS|CURL)_CA_BUNDLE|(HTTPS?|ALL|NO)_PROXY|(https?|all|no)_proxy)$/
/** The daemon's variables that other members' builds may see, unless they contain a login. */
const SITE_SETTINGS =
  /_PROXY$|^SSL_CERT_|_CA_BUNDLE$|_(INDEX|INDEX_URL|FIND_LINKS|MIRROR|OFFLINE|CHANNELS|CHANNEL_ALIAS|TLS|CERTS?|DOWNLOADS)$/i

interface EnvironmentsDependencies {
  /** The cache directory. Created with the first build. */
  readonly root: string
  /** The size of the cache. Default: `CACHE_BYTES_DEFAULT`. */
  readonly bytesMax?: number | undefined
  /** Returns whether a member is the daemon's user. */
  readonly isOwner: (member: string) => boolean
  readonly capabilities: HostCapabilities
  /** The daemon's environment. */
  readonly env: NodeJS.ProcessEnv
  readonly log: Log
}

interface EnvironmentRequest {
  readonly unit: Unit
  readonly unitDirectory: UnitDirectory
  readonly envFrom: EnvFrom
  /** The directory with the job's own files. */
  readonly folder: string
  /** Returns the node's units, whose environments must not be evicted. */
  readonly units: () => Iterable<Unit>
}

/** Room for about five environments with PyTorch and its CUDA libraries. */
const CACHE_BYTES_DEFAULT = 32 * 1024 ** 3
/** How many environments a node advertises. Other nodes store the tags in its descriptor. */
const ADVERTISED_COUNT_MAX = 16
/** How often a unit that waits for another's build updates its progress and checks whether it was stopped. */
const WAIT_INTERVAL_MS = 1_000
/** How often a node tries to build for one array. This outlasts a passing fault; later elements fail at once. */
const ARRAY_BUILDS_COUNT_MAX = 3
/** How many arrays' failed builds are remembered. */
const FAILURES_COUNT_MAX = 100

/** Provides units with the software environments that their jobs describe, and builds each one once. */
export class Environments {
  readonly #dependencies: EnvironmentsDependencies
  readonly #bytesMax: number
  readonly #cache: EnvironmentCache
  /** The lookup or build in progress for each key. */
  readonly #busy = new Map<string, { readonly unit: Unit; readonly settled: Promise<unknown> }>()
  /** Failed builds by array and attempt, so that a mistake is not built again for every element. */
  readonly #failures = new Map<string, readonly BuildError[]>()
  readonly #tools: EnvironmentTools

  private constructor(dependencies: EnvironmentsDependencies) {
    this.#dependencies = dependencies
    this.#bytesMax = dependencies.bytesMax ?? CACHE_BYTES_DEFAULT
    this.#cache = new EnvironmentCache(dependencies.root)
    const { env, capabilities, root } = dependencies
    this.#tools = new EnvironmentTools({ env, isolator: capabilities.isolator, scratch: dirname(root) })
  }

  static async open(dependencies: EnvironmentsDependencies): Promise<Environments> {
    const environments = new Environments(dependencies)
    await environments.#cache.load((cause) => dependencies.log.warn({ cause }, 'failed to remove an unfinished build'))
    await environments.#tools.refresh()
    return environments
  }

  attributes(): Attributes {
    const { tools = [], unisolated = [] } = Object.groupBy(this.#tools.current(), ([, { problem }]) =>
      problem === undefined ? 'tools' : 'unisolated',
    )
    const tags = this.#cache.tags.slice(0, ADVERTISED_COUNT_MAX).toSorted()
    return {
      ...(tools.length > 0 && { [ENVIRONMENT_TOOLS_ATTRIBUTE]: tools.map(([name]) => name) }),
      ...(unisolated.length > 0 && { [UNISOLATED_TOOLS_ATTRIBUTE]: unisolated.map(([name]) => name) }),
      ...(tags.length > 0 && { [ENVIRONMENTS_ATTRIBUTE]: tags }),
    }
  }

  /** Returns the reason why this node cannot build a unit's environment, if there is one. */
  refusalFor(envFrom: EnvFrom, { isConfined }: { readonly isConfined: boolean }): string | undefined {
    const name = environmentToolOf(envFrom)
    const tool = this.#tools.current().get(name)
    if (tool === undefined) return `this node cannot build environments with ${name}`
    if (tool.problem === undefined || !isConfined) return undefined
    return `this node's ${name} does not work in isolation; \`roost doctor\` there says why`
  }

  checks(): PluginCheck[] {
    const broken = [...this.#tools.current()].filter(([, { problem }]) => problem !== undefined)
    return broken.map(([name, { path, problem }]) => ({
      name: 'environments',
      state: 'warning',
      detail: `${path} does not work in isolation, so it builds only for your own jobs: ${problem}`,
      hint: `put the standalone program of ${name} first on the daemon's PATH`,
    }))
  }

  /**
   * Sets `unit.environment`. The first unit that needs an environment builds it while the others wait. If that unit is
   * stopped, the next one starts over. Throws a `BuildError` or `CANCELLED`.
   */
  async provide(request: EnvironmentRequest): Promise<void> {
    const { unit, unitDirectory, envFrom, folder } = request
    const key = keyOf(unit, envFrom)
    requireNotCancelled(unit)
    for (let other = this.#busy.get(key); other; other = this.#busy.get(key)) {
      unit.activity = other.unit.activity
      await Promise.race([other.settled, sleep(WAIT_INTERVAL_MS)])
      requireNotCancelled(unit)
    }
    unit.activity = undefined
    const providing = this.#findOrBuild(key, request).finally(() => this.#busy.delete(key))
    this.#busy.set(key, { unit, settled: Promise.allSettled([providing]) })
    unit.environment = withProjectCode(await providing, envFrom, folder, unit.order.folder?.mounted)
    unit.activity = undefined
    writeBuiltEnvironment(unitDirectory, unit.environment)
    // A unit that resumes on another node gets its files only from the checkpoint.
    if (!unit.order.checkpoint) await rm(join(unitDirectory.work, ENVIRONMENT_ARCHIVE), { force: true })
    const inUse = [...request.units()].flatMap((one) => (hasEnded(one) ? [] : (one.environment?.root ?? [])))
    await this.#cache
      .evict(this.#bytesMax, new Set(inUse))
      .catch((cause: unknown) => this.#dependencies.log.warn({ cause }, 'failed to evict an environment'))
  }

  /** Removes the environments that none of these units uses. Does nothing while one is being looked up or built. */
  async clear(units: readonly Unit[]): Promise<void> {
    if (this.#busy.size === 0)
      await this.#cache.evict(0, new Set(units.flatMap((unit) => unit.environment?.root ?? [])))
  }

  async #findOrBuild(key: string, request: EnvironmentRequest): Promise<BuiltEnvironment> {
    const cached = await this.#cache.find(key)
    if (cached) return cached
    const { jobId, attempt, array } = request.unit.order
    const round = `${submittedIdOf(jobId)} ${attempt}`
    const failures = this.#failures.get(round) ?? []
    if (failures.length === ARRAY_BUILDS_COUNT_MAX) throw failures.at(-1)
    try {
      return await this.#build(key, request)
    } catch (thrown) {
      if (this.#failures.size === FAILURES_COUNT_MAX) this.#failures.clear()
      if (array && thrown instanceof BuildError) this.#failures.set(round, [...failures, thrown])
      throw thrown
    }
  }

  async #build(key: string, { unit, unitDirectory, envFrom }: EnvironmentRequest): Promise<BuiltEnvironment> {
    const { capabilities, env, isOwner } = this.#dependencies
    const { order, secrets, confinement } = unit
    const name = environmentToolOf(envFrom)
    const tool = this.#tools.current().get(name)?.path
    if (tool === undefined) throw new BuildError(envFrom, `this node has no ${name}`)
    const own = jobSettings({ ...secrets?.variables, ...order.env }, envFrom.variables)
    const variables = {
      ...nodeSettings(env, { isOwnUser: isOwner(order.owner) && confinement === undefined }),
      ...unlessOverridden(capabilities.rules?.proxyVariables?.(), own),
      ...own,
    }
    const build = { unit, unitDirectory, envFrom, tool, variables, capabilities, bytesMax: this.#bytesMax }
    const tag = environmentTag(order.owner, envFrom)
    const built = await this.#cache.add({ key, tag, order }, (directory) => runBuild(directory, build))
    noteInOutput(unit, `built the environment from ${envFrom.file} with ${name}`)
    return built
  }
}

/**
 * Returns the cache key. A build can produce anything, so it serves only its own member, and one that ran isolated never
 * serves a unit that does not. Secrets count like other variables, because a batch script gets its settings that way.
 */
function keyOf(unit: Unit, { file, sha256, variables }: EnvFrom): string {
  const { order, secrets, confinement } = unit
  // A build that saw no GPU may have chosen packages that cannot use one.
  const vendors = new Set(isolatedGpusOf(unit).map(({ vendor }) => vendor))
  const system = confinement ? (confinement.image?.root ?? 'isolated') : 'host'
  const settings = jobSettings({ ...secrets?.variables, ...order.env }, variables)
  return hash(
    'sha256',
    JSON.stringify([trustDomainOf(order), system, environmentKindOf(file), sha256, settings, ...vendors]),
  )
}

type Variables = Readonly<Record<string, string>>

/**
 * Returns the variables of a job that reach its build: the installers' settings, and those that its files refer to. Other
 * variables are left out so that they need not be part of the cache key.
 */
function jobSettings(variables: Variables, referenced: readonly string[] = []): Variables {
  const entries = Object.entries(variables).filter(([name]) => SETTINGS.test(name) || referenced.includes(name))
  return Object.fromEntries(entries.toSorted(([one], [other]) => (one < other ? -1 : 1)))
}

/** Returns the daemon's mirror, proxy and certificate settings. Only the daemon's own user gets credentials. */
export function nodeSettings(env: NodeJS.ProcessEnv, { isOwnUser }: { readonly isOwnUser: boolean }): Variables {
  const settings = Object.entries(jobSettings(env as Variables))
  return Object.fromEntries(
    settings.filter(([name, value]) => isOwnUser || (SITE_SETTINGS.test(name) && !/[@?]|\/t\//.test(value))),
  )
}
