import { describe, expect, test } from 'vitest'
import { bestAnswer } from '../../../overlay/discovery/hedging.ts'

const member = { answer: { memberCount: 300 } }
const neighbour = { answer: { memberCount: 0 } }
const silence = Promise.resolve(undefined)

describe('of two who are asked about one region', () => {
  test('a member counts, though a neighbour has answered before', async () => {
    const later = new Promise<typeof member>((resolve) => setImmediate(resolve, member))
    expect(await bestAnswer([Promise.resolve(neighbour), later])).toBe(member)
  })

  test('the other is not waited for once a member has answered', async () => {
    expect(await bestAnswer([new Promise<undefined>(() => {}), Promise.resolve(member)])).toBe(member)
  })

  test('a neighbour counts where the other is silent, and nobody where both are', async () => {
    expect(await bestAnswer([silence, Promise.resolve(neighbour)])).toBe(neighbour)
    expect(await bestAnswer([silence, silence])).toBeUndefined()
  })
})
