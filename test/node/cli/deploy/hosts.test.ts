import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { readHosts } from '../../../../node/cli/commands/deploy/hosts.ts'

function read(content: string | Uint8Array, flags = {}) {
  const dir = mkdtempSync(join(tmpdir(), 'roost-hosts-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  writeFileSync(join(dir, 'hosts'), content)
  return readHosts([], { hosts: join(dir, 'hosts'), ...flags })
}

const TEXT = `# the lab's machines\n\na\tRoom="B 2" --cores 2 # it's slow\nme@b --when '18:00-08:00 || Weekend'`

test.each([
  ['LF', TEXT],
  ['CR', TEXT.replaceAll('\n', '\r')],
  ['a BOM and CRLF', `\ufeff${TEXT.replaceAll('\n', ' \r\n')}`],
  ['UTF-16', Buffer.from(`\ufeff${TEXT}`, 'utf16le')],
])("reads a hosts file with %s, over the command's defaults", async (_, content) => {
  expect(await read(content, { cores: '50%', label: ['Site=x'] })).toEqual([
    { destination: 'a', labels: ['Site=x', 'Room=B 2'], joinArgs: ['--cores=2'] },
    { destination: 'me@b', labels: ['Site=x'], joinArgs: ['--cores=50%', '--when=18:00-08:00 || Weekend'] },
  ])
})

test.each([
  ['a\na', /hosts:2: a is listed twice/],
  ['a --core 2', /hosts:1: .*--core/],
  ['a --memory 4', /hosts:1: --memory/],
  ['a b', /hosts:1: /],
  [`a Room=${'b'.repeat(100)}"`, /hosts:1: a quote/],
  ['-oProxyCommand=x', /not an ssh destination/],
  ['# nothing', /no hosts/],
])('refuses %j', (content, message) => expect(read(content)).rejects.toThrow(message))
