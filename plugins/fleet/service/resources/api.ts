import { basename, dirname, isAbsolute, join } from 'node:path'
import { asRoostError, Mutex, RoostError, Semaphore, type PeerId } from '../../../../overlay/index.ts'
import { KINDS, type Kind } from '../../agent/index.ts'
import { applyProfile, checkProfile, restrictConfiguration, resumeServices } from '../../resources/index.ts'
import type { Machine, RunOptions } from '../../resources/index.ts'
import { encodeSigned } from '../../../../lib/common/signing/index.ts'
import type { Fleet, Handlers, SignedCall } from '../part.ts'
import { askNode } from '../peers.ts'
import type { ResourcesApi } from '../running-parts.ts'
import { reportsSchema, type DriftReport, type DriftReports, type OPERATIONS } from './operations.ts'
import { readVolume, relaySource } from './volumes.ts'

const CHECK_MS_MAX = 50_000
const REPLY_MS_MAX = CHECK_MS_MAX + 5_000
const FANOUT = 32
const replySchema = reportsSchema()

/** Checks and applies this machine's profile, one operation at a time. */
export class ResourcesService implements ResourcesApi {
  readonly handlers: Handlers<typeof OPERATIONS> = {
    verify: (call) => this.#verify(call),
    verifyOwn: async () => ({ nodes: [await this.report()] }),
    relay: ({ input, request }) => relaySource(this.#fleet, input, request.signal),
  }
  readonly #fleet: Fleet
  readonly #mutex = new Mutex()
  /** Aborts when the owner takes a permission away. */
  #consent = new AbortController()
  #allowed: readonly Kind[] = []
  #isApplying = false
  #checking: Promise<DriftReport> | undefined

  constructor(fleet: Fleet) {
    this.#fleet = fleet
  }

  async apply(profile: unknown, options: RunOptions & { readonly by?: PeerId }): ReturnType<typeof applyProfile> {
    this.#isApplying = true
    try {
      const audit = this.#auditFor(options.by)
      const signal = AbortSignal.any([options.signal, this.#consent.signal])
      return await this.#mutex.run(() => applyProfile(this.#machine(), profile, { ...options, signal, audit }))
    } finally {
      this.#isApplying = false
    }
  }

  async onEnrollment(isEnrolled: boolean): Promise<void> {
    const { management, log } = this.#fleet.host
    const agent = await this.#fleet.part('agent')
    if (this.#allowed.some((kind) => !agent.allows(kind))) {
      this.#consent.abort(new RoostError('CANCELLED', "the machine's owner has limited its enrollment"))
      this.#consent = new AbortController()
      await this.#idle()
    }
    this.#allowed = KINDS.filter((kind) => agent.allows(kind))
    const options = await this.#options()
    if (management) await restrictConfiguration(management, options.allows)
    if (!isEnrolled) return
    const print = (line: string): void => log.info({ line }, 'resuming services after a reboot')
    this.#mutex
      .run(() => resumeServices(this.#machine(), { ...options, print, audit: this.#auditFor(undefined) }))
      .catch((error: unknown) => log.warn({ error }, 'failed to resume services'))
  }

  stop(): Promise<void> {
    return this.#idle()
  }

  #idle(): Promise<void> {
    return this.#mutex.run(async () => {})
  }

  async #verify({ input, caller, signed }: SignedCall<{ nodes: string[] }>): Promise<DriftReports> {
    const { host } = this.#fleet
    if (caller.via === 'peer') {
      if (!input.nodes.includes(host.self)) throw new RoostError('DENIED', 'the request was signed for other machines')
      return { nodes: [await this.report()] }
    }
    const [slots, body] = [new Semaphore(FANOUT), encodeSigned(signed)]
    const ask = async (id: PeerId): Promise<DriftReport> => {
      const name = host.nodes.get(id)?.name ?? id
      try {
        if (id === host.self) return await this.report()
        const reply = await askNode(host, id, '/verify', body, AbortSignal.timeout(REPLY_MS_MAX))
        const report = replySchema.safeParse(reply).data?.nodes[0]
        return { ...(report ?? { drift: [], error: 'sent an invalid reply' }), id, name }
      } catch (thrown) {
        return { id, name, drift: [], error: asRoostError(thrown).message }
      }
    }
    return { nodes: await Promise.all([...new Set(input.nodes)].map((id) => slots.run(() => ask(id)))) }
  }

  /** Requests that arrive during a check share its result. */
  report(): Promise<DriftReport> {
    return (this.#checking ??= this.#check().finally(() => (this.#checking = undefined)))
  }

  async #check(): Promise<DriftReport> {
    const fleet = this.#fleet
    const { self: id, nodes } = fleet.host
    if (!(await fleet.part('agent')).enrollment()) throw new RoostError('NOT_ENROLLED', 'the machine is not enrolled')
    const timeout = AbortSignal.timeout(CHECK_MS_MAX)
    const [options, current] = [await this.#options(timeout), (await fleet.part('profiles')).current()]
    const report = { id, name: nodes.get(id)?.name ?? id, version: current?.version, drift: [] }
    if (this.#isApplying) return { ...report, error: 'a rollout is changing it' }
    if (!current) return report
    try {
      return { ...report, drift: await this.#mutex.run(() => checkProfile(this.#machine(), current.profile, options)) }
    } catch (thrown) {
      return { ...report, error: timeout.aborted ? 'the check timed out' : asRoostError(thrown).message }
    }
  }

  async #options(...signals: AbortSignal[]): Promise<RunOptions> {
    const agent = await this.#fleet.part('agent')
    return {
      signal: AbortSignal.any([this.#fleet.signal, this.#consent.signal, ...signals]),
      allows: (kind) => agent.allows(kind),
    }
  }

  #auditFor(member: PeerId | undefined): NonNullable<RunOptions['audit']> {
    const { audit, self } = this.#fleet.host
    return ({ kind, name, actual, expected }, error) =>
      audit?.record({
        action: 'fleet.change',
        member,
        object: self,
        detail: `${kind} ${name}: ${actual} -> ${expected}`,
        result: error === undefined ? undefined : 'CONVERGE_FAILED',
      })
  }

  #machine(): Machine {
    const { management, config, dataDir, privateDirs = [] } = this.#fleet.host
    if (!management) throw new RoostError('CONVERGE_FAILED', 'a client has no profile')
    const packagesDir = config['packages'] ?? defaultPackagesDir(management.dataDir, privateDirs)
    if (typeof packagesDir !== 'string' || !isAbsolute(packagesDir))
      throw new RoostError('CONFIG_MALFORMED', 'plugins.fleet.packages: expected an absolute path')
    return {
      stateDir: join(dataDir, 'resources'),
      packagesDir,
      privateDirs,
      env: process.env,
      management,
      stopping: this.#fleet.signal,
      readVolume: ({ from }, signal) => readVolume(this.#fleet, from, signal),
    }
  }
}

/**
 * Jobs cannot see inside the data directory, nor inside the one that holds those of contexts, and backups should not
 * contain packages.
 */
export function defaultPackagesDir(dataDir: string, privateDirs: readonly string[]): string {
  const parent = dirname(dataDir)
  return `${privateDirs.includes(parent) ? `${parent}-${basename(dataDir)}` : dataDir}-packages`
}
