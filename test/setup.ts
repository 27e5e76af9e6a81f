// Runs before every test file.
import fc from 'fast-check'
import { afterAll, vi } from 'vitest'
import { SEED } from './support/seed.ts'

fc.configureGlobal({ seed: SEED })

const delayMs = process.env['ROOST_TEST_DELAY_MS']
if (delayMs)
  process.env['NODE_OPTIONS'] = `--import file://${import.meta.dirname}/support/slow-network.js?ms=${delayMs}`

// Daemons that inherit this environment guess nothing from the host's hardware or uptime.
process.env['ROOST_SIGNS_DIR'] = '/dev/null'
// Nor do they ask the host's name servers.
process.env['ROOST_NAT64'] = 'off'

// Other Unix users must be able to read the files that tests create for them.
process.umask(0o022)

// Tests without daemons share processes, so each file must leave the globals as it found them.
const { Request, Response } = globalThis
afterAll(() => {
  // Starting an API server replaces these with Hono's versions.
  Object.defineProperties(globalThis, { Request: { value: Request }, Response: { value: Response } })
  vi.restoreAllMocks()
  vi.unstubAllEnvs()
  vi.unstubAllGlobals()
  vi.useRealTimers()
})
