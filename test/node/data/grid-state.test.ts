import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { markGridState, openDataDirectory, switchGridState } from '../../../node/data/index.ts'

const STATE = ['groups/log', 'plugins/xfs/store/object']
const SETTINGS = 'plugins/aem/isolation.json'

test("keeps each grid's state apart, restores it on a return, and keeps the owner's settings", async () => {
  const data = await openDataDirectory(mkdtempSync(join(tmpdir(), 'roost-state-')))
  onTestFinished(() => data.close().then(() => rmSync(data.path, { recursive: true })))
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(data.file(path)), { recursive: true })
    writeFileSync(data.file(path), text)
  }
  const move = async (from: string, to: string): Promise<(string | false)[]> => {
    await markGridState(data.path, from)
    await switchGridState(data, to)
    return [...STATE, SETTINGS].map((path) => existsSync(data.file(path)) && readFileSync(data.file(path), 'utf8'))
  }
  for (const path of [...STATE, SETTINGS]) write(path, 'lab')
  await data.store('applications').put('web', Uint8Array.of(1))

  expect(await move('lab', 'lab')).toEqual(['lab', 'lab', 'lab'])
  expect(await move('lab', 'club')).toEqual([false, false, 'lab'])
  expect(await data.store('applications').keys().all()).toEqual([])
  for (const path of STATE) write(path, 'club')
  expect(await move('club', 'lab')).toEqual(['lab', 'lab', 'lab'])
  expect(await move('lab', 'club')).toEqual(['club', 'club', 'lab'])
})
