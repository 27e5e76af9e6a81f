import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { asRoostError } from '../../overlay/index.ts'
import { durationText } from '../../lib/terminal/index.ts'
import { readMarker, type Marker } from '../data/index.ts'
import { loadKey, loginDirectory } from '../keys/index.ts'
import type { DoctorReply } from '../api/index.ts'
import type { Vo } from '../vo/index.ts'

type Check = DoctorReply['checks'][number]

const CLONE_SHOWN_MS = 3_600_000
const BACKUP_OLD_MS = 35 * 86_400_000

interface Subject {
  readonly dataDir: string
  readonly userDir: string
  readonly vo: Vo
  readonly lastClone: Marker<'clone.json'> | undefined
}

/** Checks for a recent clone, a lost user key and an old backup. */
export function checkIdentity(subject: Subject): Check[] {
  return [...checkClone(subject), ...checkUserKey(subject), checkBackup(subject)]
}

function checkClone({ lastClone }: Subject): Check[] {
  if (!lastClone || Date.now() - lastClone.atMs > CLONE_SHOWN_MS) return []
  const detail = `a clone of this machine, ${lastClone.where}, was refused ${durationText(Date.now() - lastClone.atMs)} ago`
  return [
    {
      name: 'identity',
      state: 'warning',
      detail,
      hint: "run `roost node reset-identity` on the clone; if you did not make it, this machine's keys were stolen, and an admin must revoke them",
    },
  ]
}

function checkUserKey({ dataDir, userDir, vo }: Subject): Check[] {
  const joinedAs = readMarker(dataDir, 'instance.json')?.user
  const isNeeded =
    joinedAs !== undefined &&
    vo.roster.view.standingOf('member', joinedAs) === 'active' &&
    !vo.trust.handovers?.().has(joinedAs)
  if (!isNeeded || existsSync(loginDirectory(userDir, vo.fingerprint))) return []
  const path = join(userDir, 'user.key')
  const failed = (detail: string): Check[] => [
    {
      name: 'user keys',
      state: 'failed',
      detail,
      hint: 'run `roost node restore FILE --user-only`; without a backup, log in with `roost vo login`, or have an admin run `roost vo handover`',
    },
  ]
  try {
    const key = loadKey(path)
    return key?.id === joinedAs
      ? []
      : failed(`${path} is ${key ? 'not the key that owns your jobs and volumes' : 'missing'}`)
  } catch (thrown) {
    const { message, hint } = asRoostError(thrown)
    return [{ name: 'user keys', state: 'failed', detail: message, hint }]
  }
}

function checkBackup({ dataDir }: Subject): Check {
  const last = readMarker(dataDir, 'last-backup.json')
  if (!last)
    return { name: 'backup', state: 'ok', detail: 'none yet; `roost node backup FILE` saves this node and your key' }
  const ageMs = Math.max(0, Date.now() - last.atMs)
  const detail = `${durationText(ageMs)} ago, to ${last.file}`
  return ageMs < BACKUP_OLD_MS
    ? { name: 'backup', state: 'ok', detail }
    : { name: 'backup', state: 'warning', detail, hint: 'run `roost node backup FILE` again' }
}
