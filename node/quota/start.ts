import { setTimeout as delay } from 'node:timers/promises'
import { LedgerHost, Quotas, type Log, type Nodes, type Runtime } from '../../overlay/index.ts'
import type { DaemonGroups } from '../replica/index.ts'
import type { Vo } from '../vo/index.ts'
import { QuotaAdmin } from './quota-admin.ts'

export interface QuotaStartDependencies {
  readonly vo: Vo
  readonly groups: DaemonGroups
  readonly nodes: Nodes
  readonly runtime: Runtime
  readonly log: Log
  readonly isClient: boolean
}

/** Connects `overlay/quota` to the daemon's roster and replica groups. */
export async function startQuotas(
  parts: QuotaStartDependencies,
): Promise<{ quotas: Quotas; admin: QuotaAdmin; stop(): void }> {
  const { roster } = parts.vo
  const stopping = new AbortController()
  const groups = parts.groups.for(() => {})
  const quotas = new Quotas({ ...parts, roster, groups })
  const sleep = (delayMs: number): Promise<void> => delay(delayMs, undefined, { signal: stopping.signal })
  const host = new LedgerHost({
    ...parts,
    quotas,
    groups,
    sleep,
    isRemoved: (node) => !['active', 'unknown'].includes(roster.view.standingOf('node', node)),
    isNeutral: (node) => roster.view.roleOf(parts.vo.members.sponsorOf(node) ?? '') === 'admin',
    discard: ({ id, name }) => {
      // An invitation to a newer ledger can arrive before its statement does.
      if (
        roster.entries.some(({ act }) => act?.type === 'ledger' && act.name === name) &&
        name !== roster.view.ledger?.name
      )
        parts.groups.discard(id)
    },
  })
  if (!parts.isClient) await host.start()
  return { quotas, admin: new QuotaAdmin({ ...parts, quotas, sleep }), stop: () => stopping.abort() }
}
