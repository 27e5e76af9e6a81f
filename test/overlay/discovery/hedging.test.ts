import { describe, expect, test } from 'vitest'
import { bestAnswer } from '../../../overlay/discovery/hedging.ts'

const member = { answer: { memberCount: 300 } }
const neighbour = { answer: { memberCount: 0 } }
const silence = Promise.resolve(undefined)

describe('a hedged subquery', () => {
  test("prefers a cell member's answer to an earlier one from a neighbour", async () => {
    const later = new Promise<typeof member>((resolve) => setImmediate(resolve, member))
    expect(await bestAnswer([Promise.resolve(neighbour), later])).toBe(member)
  })

  test('returns as soon as a member answers', async () => {
    expect(await bestAnswer([new Promise<undefined>(() => {}), Promise.resolve(member)])).toBe(member)
  })

  test("falls back to a neighbour's answer, or to undefined if neither node replies", async () => {
    expect(await bestAnswer([silence, Promise.resolve(neighbour)])).toBe(neighbour)
    expect(await bestAnswer([silence, silence])).toBeUndefined()
  })
})
