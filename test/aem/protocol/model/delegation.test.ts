import { encode } from 'cborg'
import { expect, test } from 'vitest'
import {
  allows,
  delegatesOf,
  delegationShape,
  extendDelegation,
  EXTENSIONS_COUNT_MAX,
  REPLICAS_COUNT_MAX,
  signDelegation,
  type Delegation,
} from '../../../../aem/protocol/model/index.ts'
import { createRuntime, generateKey } from '../../../../node/keys/index.ts'
import type { Runtime } from '../../../../overlay/index.ts'

const nodes = Array.from({ length: EXTENSIONS_COUNT_MAX + 2 }, () => createRuntime(generateKey()))
const [origin, first, second, third, outsider] = nodes as [Runtime, Runtime, Runtime, Runtime, Runtime]
const { crypto } = createRuntime(generateKey())

const idsOf = (named: readonly Runtime[]): string[] => named.map(({ self }) => self)
const extend = (delegation: Delegation, signer: Runtime, ...named: Runtime[]): Delegation =>
  extendDelegation(delegation, signer.self, idsOf(named), signer.crypto)!
const allowedBy = (delegation: Delegation): string[] => idsOf(nodes).filter((id) => allows(delegation, id, crypto))

const signed = signDelegation(origin.self, idsOf([origin, first]), origin.crypto)
const once = extend(signed, first, first, second)
const twice = extend(once, second, second, third)
const [firstLink, secondLink] = twice.extensions!

test('a chain allows the nodes of its last link, and without it those that the origin named', () => {
  expect(allowedBy(delegationShape(twice, 'mandate'))).toEqual(idsOf([second, third]))
  expect(allowedBy({ ...twice, extensions: undefined })).toEqual(idsOf([origin, first]))
})

test('a new link follows the earliest one that names its signer', () => {
  const again = extend(twice, second, first, second)
  expect(again.extensions!.map(({ signer }) => signer)).toEqual(idsOf([first, second]))
  const cut = extend(again, first, first, third)
  expect([cut.extensions!.length, allowedBy(cut)]).toEqual([1, idsOf([first, third])])
})

test('a node that the last link does not name cannot extend', () => {
  expect([extend(twice, first, first), extend(twice, outsider, outsider)]).toEqual([undefined, undefined])
})

const ofOutsider = signDelegation(outsider.self, idsOf([outsider, first]), outsider.crypto)
const withOutsider = { ...signed, holders: idsOf([origin, outsider]) }
const selfSigned = extend(withOutsider, outsider, outsider).extensions

test.each<[string, Delegation]>([
  ['a link by a node that nobody named', { ...signed, extensions: selfSigned }],
  ["a changed origin's list", { ...withOutsider, extensions: selfSigned }],
  ['a changed last link', { ...twice, extensions: [firstLink!, { ...secondLink!, holders: [outsider.self] }] }],
  ['a changed inner link', { ...twice, extensions: [{ ...firstLink!, holders: [second.self] }, secondLink!] }],
  ['a link under another name', { ...signed, extensions: [{ ...selfSigned![0]!, signer: first.self }] }],
  ['a missing link', { ...twice, extensions: [secondLink!] }],
  [
    'a link after another predecessor',
    { ...twice, extensions: [...extend(signed, first, second).extensions!, secondLink!] },
  ],
  ["a link from another origin's log", { ...signed, extensions: extend(ofOutsider, first, outsider).extensions }],
])('%s allows nobody', (_what, forged) => {
  expect(allowedBy(forged)).toEqual([])
})

test("a full chain takes no further generation, and leaves room in a volume's renewal", () => {
  let delegation = signed
  const filler = Array.from({ length: REPLICAS_COUNT_MAX - 2 }, () => origin)
  for (let at = 1; at <= EXTENSIONS_COUNT_MAX; at++)
    delegation = extend(delegation, nodes[at]!, nodes[at]!, nodes[at + 1]!, ...filler)
  const [older, newest] = nodes.slice(-2) as [Runtime, Runtime]
  expect(delegatesOf(delegation)).toContain(newest.self)
  expect(allows(delegationShape(delegation, 'mandate'), newest.self, crypto)).toBe(true)
  expect(extend(delegation, newest, newest)).toBeUndefined()
  expect(extend(delegation, older, older).extensions).toHaveLength(EXTENSIONS_COUNT_MAX)
  expect(encode(delegation).length).toBeLessThan(10_000)
  const longer = { ...delegation, extensions: [...delegation.extensions!, firstLink] }
  expect(() => delegationShape(longer, 'mandate')).toThrow('extensions')
})
