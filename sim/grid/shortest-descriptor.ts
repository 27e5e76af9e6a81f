import assert from 'node:assert/strict'
import { type Descriptor, type DescriptorChecker, mintDescriptor } from '../../overlay/descriptor/index.ts'
import type { Runtime } from '../../overlay/env/index.ts'

/** Nobody dials in a simulation. */
export const ADDRESSES = ['/ip4/10.0.0.1/tcp/4001']
const ATTRIBUTES = {}

/** Of a node that runs sampling alone; checked, and with what is the same in all of them held once. */
export function shortestDescriptor(sequence: number, checker: DescriptorChecker, runtime: Runtime): Descriptor {
  const same = { addresses: ADDRESSES, attributes: ATTRIBUTES }
  const minted = mintDescriptor({ name: '', sequence, ...same }, runtime)
  const checked = checker.check({ ...minted, ...same }, runtime)
  assert(checked.ok, 'a node signs what it says')
  return checked.descriptor
}
