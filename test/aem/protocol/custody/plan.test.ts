import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { planCustody } from '../../../../aem/protocol/index.ts'

const TWO = { copiesCount: 2, isExpendable: false }
const IDS = ['a', 'b', 'c', 'd', 'e']

function planFor(wanted, holders, standings, candidates = IDS) {
  return planCustody(wanted, holders, { candidates, standingOf: (node) => standings[node] ?? 'up' })
}

const situations = fc.record({
  wanted: fc.record({ copiesCount: fc.integer({ min: 1, max: 3 }), isExpendable: fc.boolean() }),
  holders: fc.shuffledSubarray(IDS),
  candidates: fc.shuffledSubarray(IDS),
  standings: fc.record(Object.fromEntries(IDS.map((id) => [id, fc.constantFrom('up', 'down', 'leaving', 'gone')]))),
})

describe('the custody plan', () => {
  it('gives a single copy a second holder, and counts a holder that sleeps', () => {
    expect(planFor(TWO, ['b'], { a: 'down' })).toMatchObject({ missingCount: 1, targets: ['c', 'd', 'e'] })
    expect(planFor(TWO, ['a', 'b'], { a: 'down' })).toMatchObject({ missingCount: 0, targets: [] })
  })

  it('replaces a leaving holder before it releases it, but settles for one copy if no node takes another', () => {
    expect(planFor(TWO, ['a', 'b'], { a: 'leaving' })).toMatchObject({ missingCount: 1, releases: [] })
    expect(planFor(TWO, ['a', 'b'], { a: 'leaving' }, []).releases).toEqual(['a'])
  })

  it('asks for a copy that is up before it releases a holder whose partners are down', () => {
    const plan = planFor(TWO, ['a', 'b', 'c'], { a: 'leaving', b: 'down', c: 'down' })
    expect(plan).toMatchObject({ missingCount: 1, targets: ['d', 'e'], releases: [] })
  })

  it('calls data lost only when every holder is gone', () => {
    expect(planFor(TWO, ['a', 'b'], { a: 'gone', b: 'down' }).isLost).toBe(false)
    expect(planFor(TWO, ['a', 'b'], { a: 'gone', b: 'gone' })).toMatchObject({ isLost: true, targets: [] })
  })

  it('never releases the last copy that is needed, and copies only to candidates that are up', () => {
    fc.assert(
      fc.property(situations, ({ wanted, holders, candidates, standings }) => {
        const { releases, targets } = planFor(wanted, holders, standings, candidates)
        const isKept = holders.some((node) => standings[node] === 'up' && !releases.includes(node))
        expect(releases.length === 0 || isKept || wanted.isExpendable).toBe(true)
        expect(releases.filter((node) => standings[node] !== 'leaving')).toEqual([])
        expect(targets.filter((node) => !candidates.includes(node) || standings[node] !== 'up')).toEqual([])
      }),
    )
  })

  it('has nothing left to copy once it has been carried out', () => {
    fc.assert(
      fc.property(situations, ({ wanted, holders, candidates, standings }) => {
        const { targets, missingCount } = planFor(wanted, holders, standings, candidates)
        const after = planFor(wanted, [...holders, ...targets.slice(0, missingCount)], standings, candidates)
        expect(after.targets).toEqual([])
      }),
    )
  })
})
