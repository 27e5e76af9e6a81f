import { expect, test } from 'vitest'
import { Offers } from '../../overlay/discovery/offers.ts'
import { checkAttributes } from '../../overlay/index.ts'

test('a label keeps its type although its name is now built in', () => {
  const labels = { GpuDevices: '0,1', jobmemory: 'large', FreeGpuMemory: 7.5 }
  expect(checkAttributes(labels)).toEqual(labels)
  expect(() => checkAttributes({ Cores: 'many' })).toThrow('integer')
})

test("a sensor that spells a new attribute differently does not cost the node the plugin's attributes", () => {
  const offers = new Offers({ onFailed: (source) => expect.unreachable(source) })
  offers.add('sensor', () => ({ freeGpus: 2 }))
  offers.add('aem', () => ({ FreeGpus: 1, FreeCores: 4 }))
  expect(offers.measure()).toEqual({ FreeGpus: 1, FreeCores: 4 })
})
