import type { PeerId } from '../env/index.ts'
import { inLogOrder, type Logs } from './logs.ts'
import { FOUNDER, logOf, RECOVERY, type ActOf, type RosterEntry } from './statement.ts'

/**
 * Decides which admin statements are valid. Appointments form a tree, and seniority is its pre-order: the recovery key
 * and its appointees, then the founder and theirs. An admin therefore cannot create an appointment senior to their own.
 *
 * A removal cuts its target's log at the heads that it lists. Walking the tree in order of seniority applies each
 * removal of a junior before that junior's log is read, so nothing that the junior signs can contest it. A removal of a
 * senior applies only if it survives the walk, which is then repeated with the senior's log cut.
 */

export interface Appointment {
  readonly id: string
  /** The key that signs under this appointment. */
  readonly key: PeerId
  /** Undefined for the grid's own recovery key. */
  readonly member: PeerId | undefined
  readonly appointedBy: PeerId | undefined
  /** False once it has been removed or its key has been rotated. */
  readonly isActive: boolean
  /** Whether the key has been saved to a recovery file. */
  readonly isBackup: boolean
}

export interface Admins {
  /** All valid appointments, most senior first. */
  readonly appointments: readonly Appointment[]
  /** The valid admin statements, most senior signer first. */
  readonly entries: readonly RosterEntry[]
  /** The keys that ended one appointment in two different ways, which means that two parties hold them. */
  readonly forked: readonly PeerId[]
}

type Candidate = Omit<Appointment, 'isActive' | 'isBackup'>

interface Removal {
  readonly entry: RosterEntry
  readonly act: ActOf<'revoke' | 'role'>
}

export function resolveAdmins(logs: Logs, founding: ActOf<'found'>): Admins {
  const upheld: Removal[] = []
  const forked = new Set<PeerId>()
  for (;;) {
    const { challenge, ...admins } = walk(logs, founding, upheld)
    for (const key of admins.forked) forked.add(key)
    if (!challenge)
      return {
        ...admins,
        forked: [...forked],
        entries: [...new Set([...admins.entries, ...upheld.map(({ entry }) => entry)])],
      }
    upheld.push(challenge)
  }
}

/** Reads the logs in order of seniority. `challenge` is the most junior removal of a senior that is not yet applied. */
function walk(
  logs: Logs,
  { member: founder, recovery }: ActOf<'found'>,
  upheld: readonly Removal[],
): Admins & { readonly challenge: Removal | undefined } {
  const appointments: Appointment[] = []
  const entries: RosterEntry[] = []
  const forked: PeerId[] = []
  const removals: Removal[] = []
  const uncut: Candidate[] = []
  let challenge: Removal | undefined
  const stack: Candidate[] = [
    { id: FOUNDER, key: founder, member: founder, appointedBy: undefined },
    { id: RECOVERY, key: recovery, member: undefined, appointedBy: undefined },
  ]
  while (stack.length > 0) {
    const appointees: Candidate[] = []
    // A new key takes the place of the one that it replaces, so follow rotations before any appointee.
    const succession = stack.splice(-1)
    for (const current of succession) {
      const isTarget = ({ entry }: Removal): boolean => removes(entry, current)
      // The latest removal by the most senior remover decides which statements stay valid.
      const bySeniors = removals.filter(isTarget)
      const cut = bySeniors.findLast(({ entry }) => entry.log === bySeniors[0]?.entry.log) ?? upheld.find(isTarget)
      const { valid, isClosed, isForked } = readLog(logs, current, cut)
      for (const entry of valid) {
        const { id, act } = entry
        entries.push(entry)
        if (act?.type === 'rotate') succession.push({ ...current, id, key: act.key })
        if (act?.type === 'appoint')
          appointees.push({ id, key: act.key, member: act.member, appointedBy: current.member })
        if (act?.type !== 'revoke' && act?.type !== 'role') continue
        removals.push({ entry, act })
        if (uncut.some((senior) => removes(entry, senior))) challenge = { entry, act }
      }
      if (!cut) uncut.push(current)
      if (isForked) forked.push(current.key)
      const isBackup = valid.some(({ act }) => act?.type === 'backup')
      appointments.push({ ...current, isActive: !cut && !isClosed, isBackup })
    }
    stack.push(...appointees.reverse())
  }
  return { appointments, entries, forked, challenge }
}

/**
 * Returns the valid part of an appointment's log. A key closes its own log by rotating or resigning. If it does so
 * twice, the first statement to arrive counts: any rule based on content would let a leaked old key take over again.
 */
function readLog(
  logs: Logs,
  appointment: Candidate,
  cut: Removal | undefined,
): { readonly valid: readonly RosterEntry[]; readonly isClosed: boolean; readonly isForked: boolean } {
  const log = logOf(appointment.key, appointment.id)
  const kept = logs.read(log, cut && [...cut.act.keep, cut.entry.id])
  const [closing, second] = kept.filter((entry) => entry.act?.type === 'rotate' || removes(entry, appointment))
  const valid = inLogOrder(closing ? logs.read(log, [closing.id]) : kept)
  return { valid, isClosed: closing !== undefined, isForked: second !== undefined }
}

function removes({ act }: RosterEntry, { id, member }: Candidate): boolean {
  if (member === undefined) return false
  return act?.type === 'revoke' ? act.keys.includes(member) : act?.type === 'role' && act.ends.includes(id)
}
