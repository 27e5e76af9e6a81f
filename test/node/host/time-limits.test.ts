import { afterEach, expect, test, vi } from 'vitest'
import { startWithin } from '../../../node/host/time-limits.ts'

afterEach(() => void vi.useRealTimers().restoreAllMocks())

test.each([
  [90, 0.9, 'started'],
  [90, 0.01, 'slow did not start within 30 s'],
  [900, 0.9, 'slow did not start within 600 s'],
])(
  'a plugin that needs %d s in a daemon that is busy for %d of the time: %s',
  async (seconds, utilization, outcome) => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
    vi.spyOn(performance, 'eventLoopUtilization').mockReturnValue({ idle: 0, active: 0, utilization })
    const stop = vi.fn()
    const start = () => new Promise((resolve) => setTimeout(resolve, seconds * 1_000, { stop }))
    const starting = startWithin({ name: 'slow', start } as never, {} as never).then(
      () => 'started',
      ({ message }) => message,
    )
    await vi.runAllTimersAsync()
    expect(await starting).toBe(outcome)
    expect(stop).toHaveBeenCalledTimes(outcome === 'started' ? 0 : 1)
  },
)
