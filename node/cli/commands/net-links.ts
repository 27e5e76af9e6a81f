import { agoText, printableLine, rateText } from '../../../lib/terminal/index.ts'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import type { NetLink } from '../../api/index.ts'
import type { Flags } from '../action.ts'
import { QuietExit } from '../failure.ts'
import { get, send } from '../request.ts'
import type { Session } from '../session.ts'
import { stateText } from './nodes.ts'

/** The most nodes that are probed without being named. Each takes about 6 s. */
const UNNAMED_COUNT_MAX = 16

/** Implements `roost node net links`. If a probe fails, it still tries the other nodes, and then exits with that status. */
export async function showLinks(session: Session, names: readonly string[], flags: Flags): Promise<void> {
  const { output } = session
  const queries = names.length === 0 ? [''] : names.map((name) => `?node=${encodeURIComponent(name)}`)
  const links: NetLink[] = []
  for (const query of new Set(queries))
    links.push(...(await get<{ links: NetLink[] }>(session, `/net/links${query}`)).links)
  if (flags['probe'] && names.length === 0 && links.length > UNNAMED_COUNT_MAX)
    throw new RoostError('USAGE', `probing all ${links.length} links would load the network for minutes`, {
      hint: 'name the nodes: `roost node net links --probe NODE...`',
    })
  const status = flags['probe'] ? await probeAll(session, links) : 0
  output.document({ links })
  if (links.length === 0) return output.progress('this grid has no other node')
  const via = links.some((link) => link.via) ? ['via'] : []
  output.table(links.map(rowOf), ['node', 'state', ...via, 'round trip', 'send', 'receive', 'measured'])
  if (!flags['probe'] && links.some((link) => !link.send || !link.receive))
    output.progress('rates are learned from large transfers; `roost node net links --probe NODE` measures them now')
  if (status !== 0) throw new QuietExit(status)
}

/** Replaces each link with the result of its probe, and returns the exit status. */
async function probeAll(session: Session, links: NetLink[]): Promise<number> {
  let status = 0
  for (const [index, { peer, name }] of links.entries())
    try {
      session.output.progress(`probing ${printableLine(name)}`)
      links[index] = await send<NetLink>(session, 'POST', '/net/probe', { node: peer })
    } catch (thrown) {
      if (session.signal.aborted) throw thrown
      const { message, hint, exitCode } = asRoostError(thrown)
      session.output.progress(`cannot probe ${printableLine(name)}: ${message}${hint ? `; ${hint}` : ''}`, 'warning')
      status = exitCode
    }
  return status
}

function rowOf(link: NetLink): Record<string, string> {
  const timesMs = [link.send, link.receive].flatMap((rate) => rate?.atMs ?? [])
  return {
    node: link.name,
    state: stateText(link),
    via: link.via?.name ?? '',
    'round trip': link.roundTripMs === undefined ? 'unknown' : `${link.roundTripMs} ms`,
    send: rateText(link.send),
    receive: rateText(link.receive),
    measured: timesMs.length === 0 ? '' : agoText(Math.min(...timesMs)),
  }
}
