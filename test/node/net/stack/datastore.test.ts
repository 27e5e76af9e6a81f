import { Level } from 'level'
import { expect, onTestFinished, test } from 'vitest'
import { temporaryDirectory } from '../../data/temporary.ts'
import { startStack } from './stack.ts'

test('streams open in both directions while the database refuses writes', async () => {
  const store = new Level<string, Uint8Array>(temporaryDirectory(), { valueEncoding: 'view' })
  onTestFinished(() => store.close())
  const [{ libp2p: full }, { libp2p: other }] = [await startStack(store), await startStack()]
  store.hooks.prewrite.add(() => {
    throw new Error('No space left on device')
  })
  for (const [from, to] of [
    [other, full],
    [full, other],
  ] as const) {
    const { promise: isHandled, resolve } = Promise.withResolvers<boolean>()
    await to.handle('/roost/test/1', () => resolve(true))
    await from.dialProtocol(to.getMultiaddrs(), '/roost/test/1')
    expect(await isHandled).toBe(true)
  }
  expect((await full.peerStore.get(other.peerId)).protocols).toContain('/roost/test/1')
})
