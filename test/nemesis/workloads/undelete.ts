import { setTimeout as sleep } from 'node:timers/promises'
import { checkObservations, type Observation } from '../checks.ts'
import { isOk } from '../history.ts'
import { VOLUME } from '../member.ts'
import type { Context, Workload } from '../workload.ts'

/** The time between the work and its deletion. */
const THINKING_MS = 3_000

/** A member works in a directory of their mount, removes it and undeletes it. It must come back as it was. */
export function undelete({ grid, history }: Context): Workload {
  const member = grid.mounters[1]

  async function deleteAndRestore(directory: string): Promise<Observation> {
    const list = (): Promise<string> => member.inMount(`cd ${directory}; names=$(ls -A); cksum /dev/null $names`)
    await member.inMount(`mkdir ${directory}; cd ${directory}
      echo draft >notes; echo final >notes.new; mv notes.new notes
      sqlite3 runs.db 'create table runs as select 1'; sync .`)
    const before = await list()
    await sleep(THINKING_MS)
    const startMs = history.nowMs
    await member.inMount(`rm -r ${directory}; sync .`)
    const wasInterrupted = history.nowMs - startMs > THINKING_MS
    const { failures } = await member.call('POST', `/xfs/volumes/${VOLUME}/undelete`, { path: `/${directory}` })
    if (failures.length > 0) throw new Error(JSON.stringify(failures))
    // A mount's view of names can be a second out of date.
    await sleep(1_100)
    const found = await list()
    // A removal that stalled counts as several, of which only the last is undone.
    const remainder = before.split(/^/m).filter((line) => found.includes(line))
    return { found, allowed: [wasInterrupted ? remainder.join('') : before] }
  }

  async function step(turn: number): Promise<boolean> {
    const key = `study-${turn}`
    return isOk(await history.record(member, { kind: 'undelete', key }, () => deleteAndRestore(key)))
  }

  return {
    clients: [{ member, pauseMs: 6_000, needsOthers: true, step }],
    check: () => checkObservations('wrong-state', history.all('undelete')),
  }
}
