import { hash } from 'node:crypto'
import { submittedIdOf, type UnitOrder } from '../../protocol/index.ts'
import { SCRIPTS } from '../scripts/index.ts'
import { systemCall } from '../system/index.ts'

/**
 * A new PID namespace counts from 1, so every isolated command would have the same process id, and replicates that
 * seed their random numbers with the time and that id would be identical. Each unit therefore starts somewhere else in
 * the range of ids, through `ns_last_pid` (pid_namespaces(7)).
 */

const PLACES_COUNT = 1_000_000
/** The golden section. Its multiples keep consecutive elements as far apart as possible, however many there are. */
const STRIDE = 618_033

/** Returns where a unit's process ids begin, in millionths of their range. Machines need not agree on anything. */
export function pidPlaceOf({ jobId, attempt, array, count, index }: UnitOrder): number {
  const base = hash('sha256', `${submittedIdOf(jobId)} ${attempt}`, 'buffer').readUInt32BE()
  const position = ((array?.index ?? 0) * count + index) % PLACES_COUNT
  return (base + position * STRIDE) % PLACES_COUNT
}

/** Returns the prefix for bubblewrap's own command line. Without Perl, the ids stay as they are. */
export function firstPidAroundBubblewrap(perl: string | undefined, place: number | undefined): string[] {
  const setns = systemCall('setns')
  if (perl === undefined || place === undefined || setns === undefined) return []
  return [perl, '-e', SCRIPTS['first-pid.pl'], '--', String(setns), String(place)]
}

/** Returns the prefix for the first process in the namespace, if that is privileged. */
export function firstPidInside(place: number | undefined): string[] {
  return place === undefined ? [] : ['/bin/sh', '-c', SCRIPTS['first-pid.sh'], 'roost-pids', String(place)]
}
