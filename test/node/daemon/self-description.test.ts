import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { openDataDirectory, type DataDirectory } from '../../../node/data/index.ts'
import { NodeStateStore } from '../../../node/daemon/state-store.ts'
import { SelfDescription } from '../../../node/daemon/self-description.ts'
import type { Log } from '../../../overlay/contract/index.ts'

const warnings: string[] = []
const log: Log = { debug() {}, info() {}, error() {}, warn: (_, message) => void warnings.push(message) }
let path: string
let data: DataDirectory

beforeEach(async () => {
  warnings.length = 0
  path = mkdtempSync(join(tmpdir(), 'roost-self-'))
  data = await openDataDirectory(path)
})
afterEach(async () => {
  await data.close()
  rmSync(path, { recursive: true, force: true })
})

async function describeSelf(labels: Record<string, string | number> = {}): Promise<SelfDescription> {
  const options = { name: 'attic-3', version: '1.2.3', dataDir: path, software: [], labels }
  const self = new SelfDescription(new NodeStateStore(data, log), options, { attributes: () => ({}) })
  await self.load()
  return self
}

describe('labels', () => {
  test('override measurements case-insensitively, and run-time labels override configured ones', async () => {
    const self = await describeSelf({ site: 'lab', Cores: 1 })
    expect(self.attributes()).toMatchObject({ site: 'lab', Cores: 1, Name: 'attic-3', RoostVersion: '1.2.3' })
    await self.change({ set: { SITE: 'attic' }, removed: ['cores'] })
    expect(self.attributes()).toMatchObject({ SITE: 'attic' })
    expect(self.attributes()).not.toHaveProperty('site')
    // Removing the label reveals the measured value again.
    expect(self.attributes()['Cores']).toBeGreaterThan(0)
  })

  test('persist across a restart, as do removals', async () => {
    const before = await describeSelf({ site: 'lab' })
    await before.change({ set: { colour: 'red' }, removed: ['site'] })
    const after = await describeSelf({ site: 'lab' })
    expect(after.attributes()).toMatchObject({ colour: 'red' })
    expect(after.attributes()).not.toHaveProperty('site')
    await after.change({ set: { site: 'roof' }, removed: [] })
    expect((await describeSelf({ site: 'lab' })).attributes()).toMatchObject({ site: 'roof' })
  })

  test('concurrent changes are both applied', async () => {
    const self = await describeSelf()
    await Promise.all(['one', 'other'].map((name) => self.change({ set: { [name]: 1 }, removed: [] })))
    expect(self.attributes()).toMatchObject({ one: 1, other: 1 })
    expect((await describeSelf()).attributes()).toMatchObject({ one: 1, other: 1 })
  })

  test('a preview changes nothing', async () => {
    const self = await describeSelf()
    expect(self.preview({ set: { colour: 'red' }, removed: [] })).toMatchObject({ colour: 'red' })
    expect(self.attributes()).not.toHaveProperty('colour')
  })
})

test('corrupt saved labels are ignored with a warning', async () => {
  await data.store('node').put('labels', Uint8Array.of(255, 1, 2))
  const self = await describeSelf({ site: 'lab' })
  expect(self.attributes()).toMatchObject({ site: 'lab' })
  expect(warnings).toHaveLength(1)
})
