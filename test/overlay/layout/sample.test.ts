import { describe, expect, test } from 'vitest'
import { mintDescriptor } from '../../../overlay/index.ts'
import { SAMPLE_COUNT_MAX } from '../../../overlay/layout/index.ts'
import { ManualEnv } from '../descriptor/manual-env.ts'
import { mixedPopulation, sampleOf } from './nodes.ts'

describe('a sample', () => {
  test('keeps only the newest descriptor of each peer', () => {
    const [old] = mixedPopulation(1)
    const owner = new ManualEnv(old!.peer)
    const young = mintDescriptor({ ...old!, sequence: 2 }, owner)
    expect(sampleOf([old!, young]).descriptors()).toEqual([young])
    expect(sampleOf([young, old!]).descriptors()).toEqual([young])
  })

  test('keeps the most recently seen nodes, up to its limit', () => {
    const [early, late] = [mixedPopulation(3_000), mixedPopulation(3_000, 2)]
    const sample = sampleOf([...early, ...late])
    expect(sample.count).toBe(SAMPLE_COUNT_MAX)
    const lately = new Set(late)
    expect(sample.descriptors().every((descriptor) => lately.has(descriptor))).toBe(true)
  })

  test('forgets only the given peer', () => {
    const nodes = mixedPopulation(600)
    const sample = sampleOf(nodes)
    const { count } = sample
    const [kept] = sample.descriptors()
    sample.forget(kept!.peer)
    for (const { peer } of nodes) if (!sample.descriptors().some((held) => held.peer === peer)) sample.forget(peer)
    expect(sample.count).toBe(count - 1)
    expect(sample.descriptors()).not.toContain(kept)
  })
})
