import { expect, test } from 'vitest'
import { RoostError } from '../../../../overlay/index.ts'
import { Chains } from '../../../../xfs/protocol/data/chains.ts'

test.each(['STORE_FULL', 'DISK_FULL'] as const)('a chain passes over a store that answers %s', async (code) => {
  const chain = new Chains({ runtime: { nowMs: 0 }, sleep: () => new Promise(() => {}) } as never).start()
  const transfers: string[] = []
  const puts = ['a', 'full', 'c'].map((store) =>
    chain(store, async (indirect) => {
      transfers.push(`${indirect?.source ?? 'writer'} to ${store}`)
      if (store === 'full') throw new RoostError(code, 'no room')
      return store
    }),
  )
  expect(await Promise.allSettled(puts)).toMatchObject([{ value: 'a' }, { reason: { code } }, { value: 'c' }])
  expect(transfers).toEqual(['writer to a', 'a to full', 'a to c'])
})
