import { expect, test } from 'vitest'
import { jobLogInspector } from '../../../../aem/protocol/log/log-inspector.ts'
import { logGroupNameOf, type ReplicatedJobLog } from '../../../../aem/protocol/index.ts'

const crypto = { hash: (value: unknown) => new TextEncoder().encode(String(value).padEnd(32)) }
const OWNERS: Readonly<Record<string, string[]>> = { a: ['ann'], b: ['bob'] }

/** Judges an order to rebuild the log of machine `a` by a replica that names `home` as its origin. */
function verdict(owner: string, home: string): boolean | undefined {
  const jobLog = { head: { mandate: { home } } } as ReplicatedJobLog
  const successor = `jobs.${logGroupNameOf('a', crypto)}.ffffff000001`
  return jobLogInspector(crypto, (node) => OWNERS[node] ?? []).mayRebuild!(jobLog, { owner, successor })
}

test('only the owner of its submit machine may rebuild a job log without being an admin', () => {
  expect([verdict('ann', 'a'), verdict('bob', 'a')]).toEqual([true, false])
})

test("a group that has taken the name of another machine's log decides nothing", () => {
  expect(verdict('bob', 'b')).toBeUndefined()
})
