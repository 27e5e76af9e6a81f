import { PassThrough } from 'node:stream'
import { expect, test } from 'vitest'
import { audit } from '../../../node/cli/commands/audit.ts'
import { handover } from '../../../node/cli/commands/handover.ts'
import { show } from '../../../node/cli/commands/quota.ts'
import { createOutput } from '../../../node/cli/output.ts'
import type { Session } from '../../../node/cli/session.ts'

const from = { id: `12D3KooW${'A'.repeat(44)}`, name: 'bob' }
const to = { id: `12D3KooW${'B'.repeat(44)}`, name: 'bob' }

/** Returns what a command prints for a report, in a grid with two members named bob. */
async function print(report: object, command: (session: Session) => Promise<void>): Promise<string> {
  const stdout = new PassThrough({ encoding: 'utf8' })
  await command({
    output: createOutput({ stdout, stderr: stdout }, { json: false }),
    fetch: async (url: string) => Response.json(url.endsWith('/members') ? { members: [from, to] } : report),
    node: async () => '',
    sign: async () => ({}),
    exit: (status: number) => stdout.write(`exit ${status}`),
  } as unknown as Session)
  return stdout.read() as string
}

test.each([true, false])(
  'a handover names the key to revoke, and fails unless it is complete (%s)',
  async (isComplete) => {
    const report = { from, to, volumes: [], jobs: [], warnings: [], isComplete }
    const text = await print(report, (session) => handover(session, [], {}))
    expect(text).toContain(`roost vo revoke ${from.id}`)
    expect(text.endsWith('exit 5')).toBe(!isComplete)
  },
)

test('the quota table tells namesakes apart', async () => {
  const report = { quotas: [{ ...to, kind: 'member', limits: { cores: 1 } }], warnings: [] }
  expect(await print(report, (session) => show(session, []))).toContain('bob (12D3KooWBBBBBB)')
})

test('the audit table has one line for a forwarded request, and keeps repeats and differing records', async () => {
  const [laptop, gateway] = ['laptop', 'gateway'].map((name) => ({ id: name, name }))
  const sent = { atMs: 0, member: from, action: 'job.cancel', result: 'ok', from: laptop, node: laptop }
  const received = { ...sent, node: gateway }
  const records = [received, sent, sent, { ...received, result: 'DENIED' }, { ...received, atMs: 60_000 }]
  const text = await print({ records, unanswered: [] }, (session) => audit(session, [], {}))
  expect(text.match(/\S+(?= +-$)/gm)).toEqual(['laptop,gateway', 'laptop', 'gateway', 'gateway'])
  expect(text).toContain('bob (12D3KooWAAAAAA)')
})
