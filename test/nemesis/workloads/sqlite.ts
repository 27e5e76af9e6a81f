import { checkTokens } from '../checks.ts'
import { isOk } from '../history.ts'
import type { Member } from '../member.ts'
import { insist } from '../patience.ts'
import { quote } from '../shell.ts'
import type { Client, Context, Workload } from '../workload.ts'

const JOURNAL_MODES = ['delete', 'wal']

/** Two members commit rows to the same SQLite databases in their mounts. A commit may fail, but must not be lost. */
export async function sqlite({ grid, history }: Context): Promise<Workload> {
  const { admin, mounters } = grid
  const query = (member: Member, mode: string, ...commands: string[]): Promise<string> =>
    member.inMount(`sqlite3 -bail ${mode}.db '.timeout 3000' ${commands.map(quote).join(' ')}`)
  for (const mode of JOURNAL_MODES) {
    await admin.inMount(`: >${mode}.db`)
    await query(admin, mode, 'create table runs(token)', `pragma journal_mode=${mode}`)
  }

  const writer = (member: Member, mode: string): Client => ({
    member,
    pauseMs: 4_000,
    needsOthers: true,
    async step(turn, rng) {
      const key = `${member.name}.${turn}`
      // The connection stays open for a while, as a program's does.
      const session = [
        'select count(*) from runs',
        `.shell sleep ${rng.below(15) / 10}`,
        `insert into runs values ('${key}')`,
      ]
      return isOk(await history.record(member, { kind: `sqlite.${mode}`, key }, () => query(member, mode, ...session)))
    },
  })

  return {
    clients: JOURNAL_MODES.flatMap((mode) => mounters.map((member) => writer(member, mode))),
    async *check() {
      for (const mode of JOURNAL_MODES) {
        const output = await insist(() =>
          query(admin, mode, 'pragma integrity_check', 'select token from runs').catch(describeDamage),
        )
        const [integrity, ...tokens] = output.trim().split('\n')
        if (integrity === 'ok') yield* checkTokens(history.all(`sqlite.${mode}`), tokens)
        else yield { kind: 'corrupt', text: `${mode}.db: ${output}` }
      }
    },
    plant: () => insist(() => query(admin, 'delete', 'delete from runs')),
  }
}

/** Returns the message of an error that says that a database is damaged, and throws any other. */
function describeDamage(error: Error): string {
  if (/malformed|not a database|no such table/.test(error.message)) return error.message
  throw error
}
