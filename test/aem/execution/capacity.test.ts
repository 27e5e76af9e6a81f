import { expect, onTestFinished, test, vi } from 'vitest'
import { startLauncher } from './fixture.ts'

test("offers jobs no more memory than the daemon's cgroup has", () => {
  const limit = vi.spyOn(process, 'constrainedMemory').mockReturnValue(50_000_000)
  onTestFinished(() => limit.mockRestore())
  expect(startLauncher().launcher.capacity.memoryBytes).toBe(50_000_000)
})
