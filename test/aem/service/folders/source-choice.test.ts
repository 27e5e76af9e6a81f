import { expect, test } from 'vitest'
import { SourceChoice } from '../../../../aem/service/folders/source-choice.ts'

// A rate is in bytes per second. A source without one is silent, and one with 0 sends only heartbeats.
test.each<[string, Record<string, number>, Record<string, number>]>([
  ['stays with a relay that will finish soon', { near: 40, sender: 1_000 }, { near: 25 }],
  ['skips a silent relay', { far: 100, sender: 100 }, { near: 3, far: 10 }],
  ['leaves a relay that sends only heartbeats', { near: 0, sender: 100 }, { near: 10, sender: 10 }],
  ['leaves a slow relay', { near: 1, sender: 99 }, { near: 10, sender: 10 }],
  ['tries a sender that is no faster only once', { near: 10, sender: 10 }, { near: 97, sender: 3 }],
  ['gives up if nothing arrives', { sender: 0 }, { near: 3, far: 3, sender: 300 }],
])('a download %s', (_, rates, expectedSeconds) => {
  const [choice, seconds] = [new SourceChoice(['near', 'far'], 'sender'), {} as Record<string, number>]
  for (let remainingBytes = 1_000; remainingBytes > 0 && choice.source;) {
    const rate = rates[choice.source]
    seconds[choice.source] = (seconds[choice.source] ?? 0) + 1
    remainingBytes -= rate ?? 0
    choice.tick({ wasHeard: rate !== undefined, storedBytes: rate ?? 0, remainingBytes })
  }
  expect(seconds).toEqual(expectedSeconds)
})
