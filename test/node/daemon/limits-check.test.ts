import { expect, test } from 'vitest'
import { checkLimits } from '../../../node/daemon/health/limits-check.ts'
import { Roster, seededRng } from '../../../overlay/index.ts'
import { SimulatedCrypto } from '../../../sim/engine/crypto.ts'
import { drawPeerId } from '../../../sim/engine/peer-ids.ts'
import { as, fingerprint } from '../../overlay/roster/signers.ts'

const DAY_MS = 86_400_000
const rng = seededRng(1)
const [authority, user] = [drawPeerId(rng), drawPeerId(rng)]

function createGrid(limits = {}) {
  const roster = new Roster({
    authority,
    fingerprint,
    crypto: new SimulatedCrypto(user, 1),
    limits: { bytesMax: 1e6, logBytesMax: 1e6, invalidBytesMax: 1e6, ...limits },
  })
  roster.append({ type: 'found', member: user, name: 'alice', node: user, recovery: drawPeerId(rng) }, as(authority), 1)
  const vo = { roster, trust: { user } as never, gridExpiresAtMs: 3_650 * DAY_MS }
  const warnings = (groupsCount = 0, day = 0): string[] =>
    checkLimits(vo, { groupsCount, wallMs: day * DAY_MS }).map(({ name }) => name)
  return { roster, warnings }
}

test("warns at 80% of the replica groups, and in the grid's last year", () => {
  const { warnings } = createGrid()
  expect(warnings(819, 3_284)).toEqual([])
  expect(warnings(820, 3_285)).toEqual(['replica groups', 'grid age'])
})

test.each([
  ['roster size', { bytesMax: 20_000 }],
  ['your invitations', { logBytesMax: 20_000 }],
])('warns about %s while machines can still join', (name, limits) => {
  const { roster, warnings } = createGrid(limits)
  const admit = (): string => roster.append({ type: 'admit', node: drawPeerId(rng) }, as(user), 2)
  while (warnings().length === 0) admit()
  expect(warnings()).toEqual([name])
  expect(admit).not.toThrow()
})
