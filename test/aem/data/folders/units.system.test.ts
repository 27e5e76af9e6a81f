import { execFileSync } from 'node:child_process'
import { encode } from 'cborg'
import { beforeEach, expect, test, vi } from 'vitest'
import { submitFromDirectory } from '../../../../aem/client/index.ts'
import { watchJob } from '../../../../aem/commands/results/index.ts'
import { SEND_FOLDER_ACTION, sha256Of } from '../../../../aem/data/folders/index.ts'
import type { JobFields } from '../../../../aem/protocol/index.ts'
import { makeMinimalRoot } from '../../execution/minimal-root.ts'
import { Grid, peerIdOf, terminalAt, type MemberNode } from '../../service/grid.ts'
import { folderWith } from './fixture.ts'

const BIG = Buffer.alloc(2 * 1024 ** 2, 1)

beforeEach(() => void vi.stubEnv('XDG_CACHE_HOME', folderWith({})))

async function runIn(node: MemberNode, directory: string, job: JobFields): Promise<{ id: string; stdout: string }> {
  const terminal = terminalAt(node)
  const { id } = await submitFromDirectory(terminal.context, { raw: { stage: { here: true }, ...job }, directory })
  const { state, reason } = await watchJob(terminal.context, id, {
    label: false,
    isShared: false,
    signal: terminal.context.signal,
  })
  expect(state, `${reason} ${terminal.stderr()}`).toBe('done')
  return { id, stdout: terminal.stdout() }
}

test('a node fetches the folder once, and every unit of an array starts from a clean copy', async () => {
  const grid = new Grid()
  const origin = await grid.add(0)
  await grid.add(1)
  const requests = vi.spyOn(origin, 'surface')
  const run = 'test "$(cat a)" = clean && test ! -e new && echo dirty >a && touch new'
  await runIn(origin, folderWith({ a: 'clean', big: BIG }), { run, nodes: 2, array: '1-8' })
  // One request brings the root and the manifest, and a place in the chain for the content.
  expect(requests.mock.calls.filter(([{ url }]) => url.endsWith('/folder'))).toHaveLength(1)
})

test('a retry starts from a clean copy', async () => {
  const job = { run: 'rm a && test $ROOST_ATTEMPT = 2 && echo again', retry: { exit: 1 } }
  expect((await runIn(await new Grid().add(0), folderWith({ a: '', big: BIG }), job)).stdout).toBe('again\n')
})

test('isolated units can write to their folder and home, and reuse untouched files', async () => {
  const [node, folder] = [await new Grid().add(0), folderWith({ 'd/a': 'a', big: BIG })]
  const job = { run: 'echo b >>d/a && touch d/new ~/x && cat d/a && stat -c "%i %z" big', isolate: true }
  const { stdout } = await runIn(node, folder, job)
  expect(stdout).toMatch(/^ab\n\d+ /)
  expect((await runIn(node, folder, job)).stdout).toBe(stdout)
})

test('a container image can come with the folder', async () => {
  const [folder, image] = [folderWith({ a: 'inside' }), `${folderWith({})}/root`]
  makeMinimalRoot(image)
  execFileSync('tar', ['-cf', `${folder}/image.tar`, '-C', image, '.'])
  const job = { run: 'cat a >~/a && cat ~/a', container: 'image.tar', stage: { here: true, in: ['image.tar'] } }
  expect((await runIn(await new Grid().add(0), folder, job)).stdout).toBe('inside')
})

test('refuses a job whose folder is not stored, and peers that have no part in a job', async () => {
  const node = await new Grid().add(0)
  const sha256 = sha256Of('private')
  const stage = { snapshot: { sha256, files: 1, bytes: 1 } }
  await expect(runIn(node, '.', { run: 'true', stage })).rejects.toMatchObject({ code: 'RECORD_NOT_FOUND' })
  const { id } = await runIn(node, folderWith({ a: 'private' }), { run: 'true' })
  // A peer may send a folder that is signed for this node, as a client laptop does. This one is signed for another.
  const statement = encode(await terminalAt(node).context.sign(SEND_FOLDER_ACTION, { controller: peerIdOf(2), sha256 }))
  const signed = { method: 'POST', body: encode({ statement, chunks: [] }) as Uint8Array<ArrayBuffer> }
  const requests: Record<string, RequestInit> = {
    [`jobs/${id}/folder`]: {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ chunks: [sha256] }),
    },
    'folders/missing': signed,
    'folders/chunks': signed,
    'folders/replicate': signed,
    'folders/shared?directory=/': {},
  }
  for (const [path, init] of Object.entries(requests)) {
    const response = await node.surface(new Request(`http://peer/aem/${path}`, init), {
      via: 'peer',
      peer: peerIdOf(1),
    })
    expect(await response.json(), path).toMatchObject({ error: { code: 'DENIED' } })
  }
})
