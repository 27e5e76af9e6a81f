import type { PeerId } from '../env/index.ts'
import { RoostError } from '../error/index.ts'
import { deputyLogsOf } from './deputies.ts'
import { headsOf } from './logs.ts'
import type { Roster } from './roster.ts'
import { LIST_COUNT_MAX, logOf, type Act, type ActOf, type RosterSigner } from './statement.ts'
import type { RosterView, SettingName } from './view.ts'

/** Builds a revocation that keeps what the keys have validly signed so far. */
export function revocationOf(view: RosterView, keys: readonly PeerId[]): ActOf<'revoke'> {
  return { type: 'revoke', keys, keep: validHeads(view, keys) }
}

/** Builds a change to a role other than admin. It ends all of the member's appointments. */
export function roleChangeOf(view: RosterView, member: PeerId, role: 'member' | 'node'): ActOf<'role'> {
  const ends = view.appointments.filter((one) => one.member === member).map(({ id }) => id)
  const replaces = currentIds(view, { type: 'role', member })
  return { type: 'role', member, role, ends, keep: validHeads(view, [member]), replaces }
}

/** Builds a handover that keeps what the member has validly signed so far. */
export function handoverOf(
  view: RosterView,
  terms: Omit<ActOf<'handover'>, 'type' | 'keep' | 'replaces'>,
): ActOf<'handover'> {
  const setting = { type: 'handover', ...terms } as const
  return { ...setting, keep: validHeads(view, [terms.member]), replaces: currentIds(view, setting) }
}

/** Returns the statements that a change to a setting replaces. */
export function currentIds(view: RosterView, setting: SettingName): string[] {
  return view.setting(setting).map(({ id }) => id)
}

/** Appends all of an admin's acts or none. Throws `CONFLICT` if they would leave the grid without an admin. */
export function administer(roster: Roster, acts: readonly Act[], signer: RosterSigner, wallMs: number): void {
  const trial = roster.copy()
  for (const act of acts) trial.append(act, signer, wallMs)
  if (trial.view.admins.length === 0)
    throw new RoostError('CONFLICT', 'this would remove the last admin of the grid', {
      hint: 'appoint another one first with `roost vo role MEMBER admin`, or end the grid with `roost vo dissolve`',
    })
  roster.merge(trial.entries.map(({ statement }) => statement))
}

function validHeads(view: RosterView, keys: readonly PeerId[]): string[] {
  const { appointments, valid } = view
  const sessions = keys.flatMap((key) => view.keyHoldersOf(key)).map(({ id }) => id)
  const held = appointments.filter(({ member }) => member !== undefined && keys.includes(member))
  const logs = new Set([...keys, ...sessions, ...held.map(({ key, id }) => logOf(key, id))])
  for (const { log, issuers, holders } of [...valid].flatMap(deputyLogsOf))
    if ([...issuers, ...holders].some((key) => logs.has(key))) logs.add(log)
  // A key that has forked its log beyond the limit loses its shortest branches, rather than becoming irrevocable.
  return headsOf([...valid].filter(({ log }) => logs.has(log))).slice(0, LIST_COUNT_MAX)
}
