import { describe, expect, test, vi } from 'vitest'
import { explainSearch } from '../../../overlay/index.ts'
import { summaryOf } from '../../../node/cli/commands/find/find.ts'
import { TableStream } from '../../../node/cli/table-stream.ts'
import type { Output } from '../../../overlay/contract/index.ts'

describe('a streamed table', () => {
  const shown = (): { output: Output; lines: string[] } => {
    const lines: string[] = []
    return { output: { line: (text: string) => lines.push(text) } as Partial<Output> as Output, lines }
  }
  const table = (output: Output) =>
    new TableStream<{ name: string; cores: number }>(output, ['name', 'cores'], (items) => [...items])

  test('prints the header once and aligns later rows', () => {
    const { output, lines } = shown()
    const stream = table(output)
    stream.add({ name: 'a-long-name', cores: 4 })
    stream.add({ name: 'b', cores: 16 })
    stream.flush()
    stream.flush()
    stream.add({ name: 'c', cores: 8 })
    stream.flush()
    stream.add({ name: 'one-that-is-even-longer', cores: 2 })
    stream.flush()
    expect(lines).toEqual([
      'NAME         CORES\na-long-name      4\nb               16',
      'c                8',
      'one-that-is-even-longer      2',
    ])
  })

  test('flushes buffered rows after a short delay', () => {
    vi.useFakeTimers()
    try {
      const { output, lines } = shown()
      const stream = table(output)
      stream.add({ name: 'a', cores: 4 })
      vi.advanceTimersByTime(20)
      stream.add({ name: 'b', cores: 4 })
      expect(lines).toEqual([])
      vi.advanceTimersByTime(40)
      expect(lines).toEqual(['NAME  CORES\na         4\nb         4'])
    } finally {
      vi.useRealTimers()
    }
  })
})

describe('an explanation', () => {
  const found = {
    boxes: ['Cores >= 8', 'Memory >= 17179869184'],
    grouping: ['Cores', 'Memory'],
    cellCount: 3,
    contactCount: 2,
    roundTripCount: 1,
    heldCount: 480,
    failedCount: 0,
    estimatedCells: 4.2,
    consideredCount: 530,
    ruledOutCount: 460,
    askedCount: 22,
    confirmedCount: 20,
    unfitCount: 1,
    silentCount: 1,
    elapsedMs: 312,
    complete: false,
    reason: 'enough' as const,
  }

  test('shows the plan, the nodes queried and why the search ended', () => {
    expect(explainSearch(found)).toEqual([
      'plan      Cores >= 8\n       or Memory >= 17179869184',
      'grouping  by Cores, Memory',
      'cells     3 of about 5 that the query touches',
      'contacts  2 nodes asked for descriptors, in 1 round trip',
      'examined  530 nodes, 480 known locally; 460 ruled out by static attributes',
      'asked     22 nodes: 20 confirmed, 1 not matching right now, 1 not responding',
      'ended     after 0.31 s: found the requested number; there may be more',
    ])
  })

  test('covers local answers and unresponsive parts of the grid', () => {
    const alone = explainSearch({
      ...found,
      grouping: [],
      cellCount: 1,
      contactCount: 0,
      estimatedCells: 1,
      boxes: [''],
    })
    expect(alone.slice(0, 4)).toEqual([
      'plan      any node may match, depending on its current state',
      'grouping  none: nodes are partitioned by id',
      'cells     1',
      'contacts  0: answered from local descriptors',
    ])
    expect(explainSearch({ ...found, failedCount: 2 })[3]).toContain('no response from 2 parts of the grid')
    expect(explainSearch({ ...found, boxes: [] })[0]).toBe('plan      no node can match')
  })
})

test.each([
  [0, { static: 2, dynamic: 0, silent: 0 }, 'nobody-left', 'none of the 2 machines match'],
  [0, { static: 2, dynamic: 0, silent: 0 }, 'deadline', '0 found; 2 do not match; the search timed out'],
  [0, { static: 2, dynamic: 0, silent: 1 }, 'nobody-left', '0 found; 2 do not match; 1 did not answer'],
  [3, { static: 1, dynamic: 2, silent: 0 }, 'enough', '3 found; 1 does not match; 2 do not match right now'],
] as const)('summarises %d matches with rejections %j and reason %s', (count, rejected, reason, summary) => {
  expect(summaryOf({ rejected, explanation: { reason } }, count)).toBe(summary)
})
