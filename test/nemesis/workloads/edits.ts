import { hash } from 'node:crypto'
import { pick, type Rng } from '../../../overlay/index.ts'
import { checkObservations, type Observation } from '../checks.ts'
import { isOk } from '../history.ts'
import { VOLUME, type Member } from '../member.ts'
import { insist } from '../patience.ts'
import { FILES, readFile } from '../versions.ts'
import type { Client, Context, Workload } from '../workload.ts'

/** A file's bytes, or undefined if it does not exist. */
type Content = Buffer | undefined

const COPIES_COUNT = 3

/** Everyone replaces, extends, patches and removes a file of up to several chunks. All chunks must regain their copies. */
export function edits({ grid, history }: Context): Workload {
  const { admin, members } = grid
  /** The digests that each file may have. One that has two, after an unanswered edit, is not edited again. */
  const digests = new Map<string, readonly string[]>()
  const observe = async (member: Member, key: string): Promise<Observation> => ({
    found: digestOf(await readFile(member, key)),
    allowed: digests.get(key)!,
  })

  function editor(member: Member): Client {
    let key = `edited-${member.name}`
    let content: Content
    async function step(turn: number, rng: Rng): Promise<boolean> {
      const { method, bytes, headers, after } = drawEdit(content, `${key} ${turn};`, rng)
      const { outcome } = await history.record(member, { kind: 'edit.write', key }, async () => {
        await member.request(method, `${FILES}/${key}`, bytes, headers)
        return method
      })
      digests.set(key, { ok: [after], refused: [content], unknown: [content, after] }[outcome].map(digestOf))
      if (outcome === 'unknown') [key, content] = [`edited-${member.name}-${turn}`, undefined]
      if (outcome !== 'ok') return false
      content = after
      return isOk(await history.record(member, { kind: 'edit.read', key }, () => observe(member, key)))
    }
    return { member, pauseMs: 4_000, step }
  }

  return {
    clients: members.map(editor),
    async *check() {
      for (const key of digests.keys()) {
        const observation = await insist(() => observe(admin, key))
        await history.record(admin, { kind: 'edit.read', key }, async () => observation)
      }
      yield* checkObservations('wrong-content', history.all('edit.read'))
      await insist(async () => {
        const report = await admin.sh(`${admin.command('--json', 'fs', 'health', VOLUME, '--now')} 2>/dev/null`)
        const [{ byCopies }] = JSON.parse(report).volumes
        if (byCopies.slice(0, Math.min(COPIES_COUNT, grid.members.length)).some(Boolean))
          throw new Error(`chunks lack copies: ${report}`)
      })
    },
    plant: () => admin.request('PUT', `${FILES}/edited-${admin.name}`, 'planted'),
  }
}

interface Edit {
  readonly method: string
  readonly bytes?: Buffer
  readonly headers?: Record<string, string>
  readonly after: Content
}

function drawEdit(before: Content, pattern: string, rng: Rng): Edit {
  const bytes = Buffer.alloc(1 + rng.below(rng.below(6) === 0 ? 3_000_000 : 10_000), pattern)
  const method = pick(['PUT', 'POST', 'PATCH', 'DELETE'], rng)!
  if (!before || method === 'PUT') return { method: 'PUT', bytes, after: bytes }
  if (method === 'DELETE') return { method, after: undefined }
  if (method === 'POST') return { method, bytes, after: Buffer.concat([before, bytes]) }
  const from = rng.below(before.length)
  const until = from + bytes.length
  const after = Buffer.concat([before.subarray(0, from), bytes, before.subarray(until)])
  return { method, bytes, headers: { 'content-range': `bytes ${from}-${until - 1}/*` }, after }
}

function digestOf(content: Content): string {
  return content ? `${content.length} bytes, ${hash('sha1', content)}` : 'nothing'
}
