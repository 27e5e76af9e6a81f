import { expect, onTestFinished, test, vi } from 'vitest'
import { describeEvent } from '../../../aem/commands/status/events.ts'

const TEXT = 'waiting until 2026-11-22 08:00:00 UTC'

test.each([
  [{ type: 'queued', reason: TEXT }, 'waiting until 2026-11-22 09:00:00 +01:00'],
  [{ type: 'sent', name: 'note', data: TEXT }, `note: ${TEXT}`],
])('in Paris, %j reads "%s"', (event, expected) => {
  vi.stubEnv('TZ', 'Europe/Paris')
  onTestFinished(() => void vi.unstubAllEnvs())
  expect(describeEvent(event as never, {} as never)).toBe(expected)
})
