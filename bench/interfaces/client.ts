// The work of ../interfaces.ts through the TypeScript client.

import { createReadStream, statSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'

const entry = process.env['ROOST_BUILT'] ? '../../dist/client.js' : '../../client.ts'
const grid = await ((await import(entry)) as typeof import('../../client.ts')).connect()
const [verb, name = '', array] = process.argv.slice(2)
const volume = grid.files.volumes[':volume']
const param = { volume: 'bench' }
const remote = `bench:/${name}`
const isFolder = (): boolean => statSync(name).isDirectory()

if (verb === 'run') await (await grid.run(name, { here: true, array })).wait()
if (verb === 'ps') console.log((await grid.listJobs()).jobs.map(({ id }) => id).join('\n'))
if (verb === 'list') console.log((await list()).join('\n'))
if (verb === 'put') await (isFolder() ? grid.upload(name, remote) : grid.write(remote, createReadStream(name)))
if (verb === 'get')
  await (isFolder() ? grid.download(remote, 'copy') : writeFile('copy', (await grid.read(remote)).body!))
if (verb === 'remove')
  for (let isDone = false; !isDone;) {
    const reply = await (await volume.removals.$post({ param, json: { path: `/${name}` } })).json()
    isDone = 'isDone' in reply && reply.isDone
  }

async function list(): Promise<string[]> {
  const namesIn = async (path: string): Promise<string[]> => {
    const reply = await (await volume.names.$get({ param, query: { path: `/${name}/${path}` } })).json()
    return 'names' in reply ? reply.names.map((one) => `${path}/${one}`) : []
  }
  return (await Promise.all((await namesIn('.')).map(namesIn))).flat()
}
