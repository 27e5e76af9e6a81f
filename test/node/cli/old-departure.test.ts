import { expect, test } from 'vitest'
import { outageFilterOf } from '../../../node/cli/commands/old-departure.ts'

test("an old daemon's outages count only for groups that have no majority without it", () => {
  const replicas = [
    { id: 'volume.shared', voters: ['self', 'a', 'b'] },
    { id: 'volume.own', voters: ['self'] },
    { id: 'volume.thin', voters: ['self', 'a', 'down'] },
    { id: 'jobs.log', voters: ['self', 'a', 'b'] },
  ]
  const titles = ['volume shared', 'volume own', 'volume thin', 'job log of a']
  expect(titles.filter(outageFilterOf(replicas, new Set(['a', 'b'])))).toEqual(['volume own', 'volume thin'])
  expect(titles.filter(outageFilterOf(replicas, new Set(['a'])))).toEqual(titles)
})
