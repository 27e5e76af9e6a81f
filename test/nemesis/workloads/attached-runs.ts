import { readFileSync } from 'node:fs'
import { truncate } from 'node:fs/promises'
import { join } from 'node:path'
import { pick } from '../../../overlay/index.ts'
import { checkOutput } from '../checks.ts'
import { isOk } from '../history.ts'
import type { Member } from '../member.ts'
import type { Client, Context, Workload } from '../workload.ts'

interface Run {
  readonly key: string
  readonly file: string
  readonly status: number
  readonly linesCount: number
}

/** Every machine works for another member's `roost run >out`, which must print all of the output or fail. */
export function attachedRuns({ grid, history }: Context): Workload {
  const { admin, members, marks } = grid
  const runs: Run[] = []

  const user = (member: Member, worker: Member): Client => ({
    member,
    pauseMs: 5_000,
    needsOthers: true,
    async step(turn, rng) {
      const key = `run-${worker.name}-${turn}`
      const [burstsCount, size] = [pick([10, 20], rng)!, pick([1, 100, 10_000], rng)!]
      const script = `${marks.prelude}
        for i in $(seq ${burstsCount}); do seq $(((i - 1) * ${size} + 1)) $((i * ${size})); rest 2; done`
      const command = member.command('run', '--where', `Name == "${worker.name}"`, '--', 'sh', '-c', script)
      const run = await history.record(member, { kind: 'run', key }, async () => {
        const { status, text } = await member.trySh(`${command} >${key}`)
        runs.push({ key, file: join(member.machine.home, key), status, linesCount: burstsCount * size })
        if (status !== 0) throw new Error(`exit ${status}: ${text}`)
        return text
      })
      return isOk(run)
    },
  })

  return {
    clients: members.map((worker) => user(worker === admin ? members[1]! : admin, worker)),
    *check() {
      for (const { key, file, status, linesCount } of runs) {
        const expected = Array.from({ length: linesCount }, (_, index) => `${index + 1}\n`).join('')
        yield* checkOutput(key, status, readFileSync(file, 'utf8'), expected)
      }
    },
    plant: () => truncate(runs.find(({ status }) => status === 0)!.file, 2),
  }
}
