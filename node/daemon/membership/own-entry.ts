import { setTimeout as sleep } from 'node:timers/promises'
import { admittedBy, AS_NODE, type ActOf, type Log } from '../../../overlay/index.ts'
import type { Network } from '../../net/index.ts'
import type { Vo } from '../../vo/index.ts'

/** How long a leaving node waits for a peer to confirm its departure. */
const CONFIRM_MS_MAX = 5_000
const POLL_MS = 25

interface Parts {
  readonly vo: Pick<Vo, 'roster'>
  readonly network: Pick<Network, 'self' | 'runtime' | 'connected'>
  readonly log: Log
}

/** Records in the roster whether this machine is a client, so that no node tries to dial it. */
export function declareMode(parts: Parts, isClient: boolean): void {
  const node = parts.vo.roster.view.nodes.get(parts.network.self)
  if (node && (node.isClient ?? false) !== isClient) declare(parts, { type: 'mode', isClient })
}

/** Takes this machine out of the roster. Peers confirm that by closing their connections. */
export async function declareDeparture(parts: Parts): Promise<void> {
  const {
    vo: { roster },
    network,
  } = parts
  if (roster.view.standingOf('node', network.self) !== 'active') return
  const admissions = roster.entries.filter((entry) => admittedBy(entry) === network.self).map(({ id }) => id)
  declare(parts, { type: 'leave', admissions })
  const untilMs = network.runtime.nowMs + CONFIRM_MS_MAX
  while (network.connected().length > 0 && network.runtime.nowMs < untilMs) await sleep(POLL_MS)
}

function declare({ vo, network: { self, runtime }, log }: Parts, act: ActOf<'mode' | 'leave'>): void {
  try {
    vo.roster.append(act, { id: self, appointment: AS_NODE, crypto: runtime.crypto }, runtime.wallMs)
  } catch (error) {
    log.warn({ error, kind: act.type }, "failed to update this machine's entry in the roster")
  }
}
