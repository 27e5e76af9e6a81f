import { expect, test } from 'vitest'
import { withRetries } from '../../../overlay/index.ts'

test.each([
  ['returns the first success', ['busy'], ['try', 'wait 0', 'try', 'ok']],
  ['stops at an error that is not retryable', ['busy', 'fatal'], ['try', 'wait 0', 'try', 'fatal']],
  [
    'does not wait after the last attempt',
    ['busy', 'busy', 'busy'],
    ['try', 'wait 0', 'try', 'wait 1', 'last', 'busy'],
  ],
])('%s', async (_what, failures, expected) => {
  const events: string[] = []
  const left = [...failures]
  const outcome = await withRetries(
    async (isLast) => {
      events.push(isLast ? 'last' : 'try')
      if (left.length > 0) throw left.shift()
      return 'ok'
    },
    {
      attemptsCountMax: 3,
      isRetryable: (thrown) => thrown === 'busy',
      wait: async (_thrown, retriesCount) => events.push(`wait ${retriesCount}`),
    },
  ).catch(String)
  expect([...events, outcome]).toEqual(expected)
})
