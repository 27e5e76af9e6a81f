import { expect, test, vi } from 'vitest'

test.runIf(process.platform === 'linux')('two searches from the same first port get different ports', async () => {
  const one = await import('./ports.ts')
  vi.resetModules()
  const other = await import('./ports.ts')
  expect(await one.findFreePort()).not.toBe(await other.findFreePort())
})
