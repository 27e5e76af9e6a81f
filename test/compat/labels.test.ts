import { expect, test } from 'vitest'
import { withOwnerOnlyNodes } from '../../aem/protocol/policy/index.ts'
import { KNOWN_ATTRIBUTES, requiredKind } from '../../overlay/attributes/table.ts'
import { Offers } from '../../overlay/discovery/offers.ts'
import { checkAttributes } from '../../overlay/index.ts'

test('a label keeps its type although its name is now built in', () => {
  const labels = { GpuDevices: '0,1', jobmemory: 'large', FreeGpuMemory: 7.5, Quotas: 'xfs', OwnerOnly: false }
  expect(checkAttributes(labels)).toEqual(labels)
  expect(() => checkAttributes({ Cores: 'many' })).toThrow('integer')
})

test("a sensor that spells a new attribute differently does not cost the node the plugin's attributes", () => {
  const offers = new Offers({ onFailed: (source) => expect.unreachable(source) })
  offers.add('sensor', () => ({ freeGpus: 2 }))
  offers.add('aem', () => ({ FreeGpus: 1, FreeCores: 4 }))
  expect(offers.measure()).toEqual({ FreeGpus: 1, FreeCores: 4 })
})

test('only the 39 attributes of the first release have a required type', () => {
  expect(KNOWN_ATTRIBUTES.filter(({ name }) => requiredKind(name))).toHaveLength(39)
})

test.each([
  [false, false],
  ['weekdays', false],
  ['nobody', true],
  ['12D3KooWother', true],
])('OwnerOnly=%s keeps jobs away: %s', (OwnerOnly, isDenied) => {
  const allow = (): undefined => undefined
  const policy = withOwnerOnlyNodes({ denial: allow, denialOn: allow, classOf: () => '', watch: () => allow })
  const request = { member: 'ada', action: 'job.submit', resource: { type: 'Job', id: '', attributes: {} } }
  expect(policy.denialOn(request, { id: 'n1', attributes: { OwnerOnly } }) !== undefined).toBe(isDenied)
})
