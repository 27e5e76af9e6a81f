import { expect, test } from 'vitest'
import { firstSearchOf, readDescription } from '../../../aem/protocol/index.ts'
import { EarlySearch } from '../../../aem/service/early-search.ts'

test.each([
  { name: 'is used once', found: ['early', 'late'] },
  { name: 'expires', waitMs: 250 },
  { name: 'is repeated if it found nothing', early: [] },
  { name: 'is not used if nodes are excluded', except: ['early'] },
])('an early search $name', async ({ found = ['late'], waitMs = 0, early = ['early'], except = [] }) => {
  const [description, clock] = [readDescription({ run: 'true' }), { nowMs: 0 }]
  let free = early
  const find = async () => ({ candidates: free.map((id) => ({ id, attributes: {}, rank: 0 })), rejections: [] })
  const search = new EarlySearch({ find }, clock)
  search.start(description)
  free = ['late']
  clock.nowMs += waitMs
  const [query, options] = firstSearchOf(description)!
  for (const id of found)
    expect(await search.find(query, { ...options, except: new Set(except) })).toMatchObject({ candidates: [{ id }] })
})
