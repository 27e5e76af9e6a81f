// Records a grid for stored-data.system.test.ts. With several releases, the grid is upgraded from each to the next.
// Usage: node test/compat/record-data.ts BUILDS RELEASE...
// BUILDS/RELEASE is a checkout of that release, after `npm ci` and `node scripts/bundle.ts`. The user must be able to open /dev/fuse.
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { CONTENTS, parseOutput, type Content, type Recording } from './contents.ts'
import { Sandbox, TOP } from './sandbox.ts'

const [builds, ...releases] = process.argv.slice(2)
const name = releases.length === 1 ? releases[0]! : `${releases[0]}-to-${releases.at(-1)}`
const path = join(import.meta.dirname, 'data', name)
const pending = new Set(CONTENTS)
const written: Content[] = []

await using sandbox = new Sandbox()
// The real paths of the programs, and the ids of this host, would end up in the data.
await sandbox.start(`cd ${TOP}/run; touch bin/node; mount --bind '${process.execPath}' bin/node
  for release in ${releases.join(' ')}; do mkdir $release; mount --bind '${resolve(builds!)}'/$release $release; done
  echo ${crypto.randomUUID()} >boot; mount --bind boot /proc/sys/kernel/random/boot_id`)

for (const [index, release] of releases.entries()) {
  if (index > 0) await step('stop', 'for machine in n1 n2 n3; do on $machine; roost down; done')
  sandbox.env['BUILD'] = `${TOP}/run/${release}`
  sandbox.install(`${TOP}/run/bin/node`, `${TOP}/run/${release}/dist/roost.js`)
  await step(`start ${release}`, `${configure(release)}\n${index === 0 ? create() : 'start n1 n2 n3'}\nsettle n1 n2 n3`)
  for (const content of pending) {
    if (content.since.localeCompare(release, 'en', { numeric: true }) > 0) continue
    await step(content.name, content.write)
    pending.delete(content)
    written.push(content)
  }
}

await step('stop n3', 'on n3; roost down')
for (const content of written) await step(content.name, content.writeWithoutN3)
const contents: Recording['contents'] = {}
for (const content of written) {
  contents[content.name] = {}
  for (const read of content.reads ?? []) contents[content.name]![read] = parseOutput(await step(read, read))
}
await step('kill n2', 'on n2; kill -KILL $(cat $DATA/daemon.pid)')
for (const content of written) await step(content.name, content.writeLast)
await step('stop n1', 'roost down')
await sandbox.stop()

const omitted = ['./run', 'daemon.log*', '*.sock', 'roost-code-*'].map((pattern) => `--exclude=${pattern}`)
const flags = ['--sort=name', '--format=posix', '--owner=user:1000', '--group=user:1000', '-I', 'xz -9e']
execFileSync('tar', ['-c', ...flags, ...omitted, '-f', `${path}.tar.xz`, '-C', sandbox.directory, '.'])
const recording: Recording = { stoppedAt: new Date().toISOString(), contents }
writeFileSync(`${path}.json`, `${JSON.stringify(recording, undefined, 1)}\n`)

/** Runs a script. After a failure the recording goes on, so that one run shows every script that needs work. */
async function step(title: string, script: string | undefined): Promise<string> {
  if (script === undefined) return ''
  console.error(`${Math.round(performance.now() / 1000)} s: ${title}`)
  return sandbox.shell(script).catch((error: Error) => {
    console.error(error.message)
    process.exitCode = 1
    return ''
  })
}

function configure(release: string): string {
  const copy = (from: string, to: string): string => `[cp, '${from}', '${to}']`
  const tape = `{ put: ${copy('{file}', `${TOP}/tape/{name}`)}, get: ${copy(`${TOP}/tape/{name}`, '{file}')} }`
  const hasArchives = !['0.1', '0.2', '0.3'].includes(release)
  const scripts = ['ada', 'bob', 'cy'].map(
    (user, index) => `on n${index + 1}; mkdir -p .config/roost $TOP/tape; cat >.config/roost/config.yaml <<END
name: n${index + 1}
user-name: ${user}
listen: 127.0.0.1
port: ${7701 + index}
software: [sh]
plugins:
  aem: { cores: 8, memoryBytes: 8000000000, lease: 20s, mail: 'cat >>${TOP}/mail', users: false }
  xfs: { store: 1GiB${hasArchives ? `, archives: { tape: ${tape} }` : ''} }
END`,
  )
  return scripts.join('\n')
}

function create(): string {
  return `start n1
    for machine in n2 n3; do on n1; ticket=$(roost --json invite | field ticket); on $machine; roost up --detach --join $ticket; done`
}
