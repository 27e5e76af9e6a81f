import { expect, test } from 'vitest'
import { encodeContent, hashContent } from '../../../fleet/profile/index.ts'
import { relaySource } from '../../../fleet/service/resources/volumes.ts'

const settings = [
  { path: ['packages', 'tool', 'from'], value: 'apps:/tool.tgz', line: 1 },
  { path: ['values', 'backup', 'from'], value: 'apps:/private', line: 2 },
]
const content = encodeContent([{ file: 'grid.yaml', line: 1, where: 'true', layer: 'grid', priority: 0, settings }])
const version = { by: 'admin', hash: hashContent(content), stored: { content: content.toString('base64') } }

test.each([
  ['admin', false, 'apps:/tool.tgz', true],
  ['member', true, 'apps:/tool.tgz', true],
  ['member', false, 'apps:/tool.tgz', false],
  ['admin', true, 'apps:/private', false],
])("the %s's node (allows packages: %s) relays %s: %s", async (user, allowsPackages, from, isRelayed) => {
  const fleet: any = {
    host: { trust: { user }, service: () => ({}), user: () => Promise.reject(new Error("opened the owner's keys")) },
    part: async () => ({ resolve: async () => version, allows: () => allowsPackages }),
  }
  const relaying = relaySource(fleet, { version: 1, from }, new AbortController().signal)
  await expect(relaying).rejects.toThrow(isRelayed ? "opened the owner's keys" : 'does not relay')
})
