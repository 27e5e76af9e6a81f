import { expect, test } from 'vitest'
import { rollingUpgrade } from '../../support/rolling-upgrade.ts'

test('a rolling restart under load fails no request and loses no commit or job', async () => {
  const { answered, failures } = await rollingUpgrade({ daemonCount: 3, seed: 1, say: () => {} })
  expect(failures).toEqual([])
  for (const count of Object.values(answered)) expect(count).toBeGreaterThan(0)
})
