import { readFileSync } from 'node:fs'
import { checkOrder, checkTokens } from '../checks.ts'
import { isOk } from '../history.ts'
import type { Member } from '../member.ts'
import { insist } from '../patience.ts'
import { FILES, readFile } from '../versions.ts'
import type { Context, Workload } from '../workload.ts'

/**
 * Two members append to one log in their mounts with `echo >>`, which ignores the result of `close`. Every line that
 * `write` accepted must reach the log or, if the volume was full, a recovered file that `status` names.
 */
export async function appends({ grid, history }: Context): Promise<Workload> {
  const { admin, mounters } = grid
  await admin.inMount(': >log')
  const append = async (member: Member, key: string): Promise<boolean> =>
    isOk(await history.record(member, { kind: 'append', key }, () => member.inMount(`echo ${key} >>log`)))
  return {
    clients: mounters.map((member) => ({
      member,
      pauseMs: 250,
      step: (turn) => append(member, `${member.name}.${turn}`),
    })),
    async *check() {
      for (const member of mounters) await insist(() => member.inMount('sync log'))
      const lines = String(await insist(() => readFile(grid.limited, 'log')))
        .split('\n')
        .filter(Boolean)
      const recovered = grid.wasFull ? (await Promise.all(mounters.map(readRecoveredLines))).flat() : []
      history.note({ lines, recovered })
      yield* checkTokens(history.all('append'), [
        ...lines,
        ...new Set(recovered.filter((line) => !lines.includes(line))),
      ])
      yield* checkOrder(history.all('append'), lines)
    },
    plant: () => admin.request('PUT', `${FILES}/log`, '\n'),
  }
}

async function readRecoveredLines(member: Member): Promise<string[]> {
  const files = (await member.roost('--json', 'status')).match(/\/[^\s"]+\.log\.\w+\.recovered/g) ?? []
  return files.flatMap((file) => readFileSync(file, 'utf8').match(/[\w.]+/g) ?? [])
}
