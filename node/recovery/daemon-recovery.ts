import type { PluginCheck } from '../../overlay/contract/index.ts'
import { Mutex, RoostError, type MergeNote, type PeerId } from '../../overlay/index.ts'
import type { ExportReport, RecoveryReport, RecoverySurface, ReplicasQuery } from '../api/index.ts'
import { checkRecovery } from './checks.ts'
import { Leaving } from './leaving.ts'
import { recoverGroups } from './rebuild.ts'
import { resolveMachine, Retirement } from './retirement.ts'
import { findRevocationLosses, type Finding, type Revocation } from './revocation.ts'
import { discardSetAside, exportReplicas } from './set-aside.ts'
import { GridSurvey, reportReplicas, type RecoveryDependencies } from './survey.ts'

/** How many peers' requests may read replicas at once. Each can hold a whole catalog in memory. */
const DESCRIBING_COUNT_MAX = 4

/** Implements the routes behind `roost recover`, `roost leave` and `roost node rm`, and checks revocations. */
export class DaemonRecovery implements RecoverySurface {
  readonly leaving: Leaving
  readonly #parts: RecoveryDependencies
  readonly #mutex = new Mutex()
  readonly #seenUp = new Set<PeerId>()
  #describingCount = 0

  constructor(parts: RecoveryDependencies) {
    this.#parts = parts
    this.leaving = new Leaving(parts)
  }

  preview(volume?: string): Promise<RecoveryReport> {
    return recoverGroups(this.#parts, { isConfirmed: false, volume })
  }

  rebuild(volume?: string): Promise<RecoveryReport> {
    return this.#mutex.run(() => recoverGroups(this.#parts, { isConfirmed: true, volume }))
  }

  rebuildJobLog(name: string, dead: readonly PeerId[]): Promise<RecoveryReport> {
    return this.#mutex.run(() => recoverGroups(this.#parts, { isConfirmed: true, jobLogs: { name, dead } }))
  }

  merges(): MergeNote[] {
    return this.#parts.groups.recovery.mergeNotes()
  }

  export(directory: string): Promise<ExportReport> {
    return this.#mutex.run(() => exportReplicas(this.#parts, directory))
  }

  discard(): Promise<RecoveryReport['setAside']> {
    return this.#mutex.run(() => discardSetAside(this.#parts))
  }

  retirementOf(node: string): Retirement {
    return new Retirement(this.#parts, node, this.#seenUp)
  }

  findRevocationLosses(revocation: Revocation, report: (finding: Finding) => void, signal: AbortSignal): Promise<void> {
    return findRevocationLosses(this.#parts, revocation, report, signal)
  }

  /** Names groups for people. */
  titlesOf(groups: readonly { readonly kind: string; readonly name: string }[]): string[] {
    const survey = new GridSurvey(this.#parts)
    return this.#parts.groups
      .list()
      .filter((own) => groups.some(({ kind, name }) => kind === own.kind && name === own.name))
      .map(({ id }) => survey.titleOf(id))
  }

  async cordon(nameOrId: string, reason?: string): ReturnType<RecoverySurface['cordon']> {
    const { admin, roster } = this.#parts.vo
    const node = resolveMachine(this.#parts, nameOrId)
    if (reason !== undefined || roster.view.cordons.has(node.id))
      await admin.set({ type: 'cordon', machine: node.id, ...(reason !== undefined && { reason }) })
    return { node, isCordoned: roster.view.cordons.has(node.id) }
  }

  async replicas(query: ReplicasQuery): Promise<object> {
    if (!query.describe && !query.revoked) return reportReplicas(this.#parts, query)
    if (this.#describingCount >= DESCRIBING_COUNT_MAX)
      throw new RoostError('BUSY', 'too many replicas are being examined')
    this.#describingCount++
    return reportReplicas(this.#parts, query).finally(() => this.#describingCount--)
  }

  checks(): Promise<PluginCheck[]> {
    return checkRecovery(this.#parts)
  }
}
