import assert from 'node:assert/strict'
import { type Descriptor, type DescriptorChecker, mintDescriptor } from '../../overlay/descriptor/index.ts'
import type { Runtime } from '../../overlay/env/index.ts'

/** A placeholder, because simulated nodes never dial. */
export const ADDRESSES = ['/ip4/10.0.0.1/tcp/4001']
const ATTRIBUTES = {}

/** Returns a verified minimal descriptor for a sampling-only node. All such descriptors share their constant fields. */
export function shortestDescriptor(sequence: number, checker: DescriptorChecker, runtime: Runtime): Descriptor {
  const same = { addresses: ADDRESSES, attributes: ATTRIBUTES }
  const minted = mintDescriptor({ name: '', sequence, ...same }, runtime)
  const checked = checker.check({ ...minted, ...same }, runtime)
  assert(checked.ok, "a node's own descriptor failed verification")
  return checked.descriptor
}
