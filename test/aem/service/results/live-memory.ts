// Prints by how many bytes the live heap grows at most while a sealed unit with many files is backed up, listed, read and inherited.
// Usage: node --expose-gc --no-flush-bytecode live-memory.ts DIRECTORY FILES

import assert from 'node:assert/strict'
import { closeSync, linkSync, mkdirSync, openSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ResultEntry } from '../../../../aem/data/results/index.ts'
import { SandboxResults, Selector, storeResults } from '../../../../aem/execution/results/index.ts'
import { UnitDirectory } from '../../../../aem/execution/unit-directory.ts'
import type { UnitOrder } from '../../../../aem/protocol/index.ts'
import { BackupFile, packBackup } from '../../../../aem/service/results/backup-file.ts'
import { inherit } from './inheritance.ts'

const [root, filesCount] = [process.argv[2]!, Number(process.argv[3])]
const owner = '12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA'
const order = { owner, outputs: [], count: 1, run: 'true' } as unknown as UnitOrder
const unit = new UnitDirectory(root)

function seal(): void {
  mkdirSync(unit.work)
  for (const stream of ['stdout', 'stderr'] as const) writeFileSync(unit.stream(stream), '')
  const entries = Array.from({ length: filesCount }, (_, at): ResultEntry => {
    const [name, original] = [`result-${at}`, `result-${at - (at % 1_000)}`]
    if (name === original) writeFileSync(join(unit.work, name), 'x')
    else linkSync(join(unit.work, original), join(unit.work, name))
    return { type: 'file', name, bytes: 1, mode: 0o644, mtimeMs: at + 0.5 }
  })
  storeResults(unit, entries)
}

let peakBytes = 0
function measure(): void {
  gc!()
  peakBytes = Math.max(peakBytes, process.memoryUsage().heapUsed)
}

/** Measures for a fifth of the time, so that a slow machine takes no more samples than a fast one. */
function sample(): void {
  const startMs = performance.now()
  measure()
  sampling = setTimeout(sample, 4 * (performance.now() - startMs))
}

seal()
measure()
const startBytes = peakBytes
let sampling = setTimeout(sample)
const packed = await packBackup(order, unit, 2 ** 30)
const fd = openSync(join(root, 'backup'), 'w')
for await (const chunk of packed.chunks()) writeFileSync(fd, chunk)
closeSync(fd)
for (const results of [new SandboxResults(order, unit), await BackupFile.open(join(root, 'backup'))]) {
  let bytes = 0
  for (const { name } of await new Selector({}).select(await results.entries())) {
    if (bytes === filesCount / 2) measure()
    for await (const chunk of results.read(name, 1)) bytes += chunk.length
  }
  assert.equal(bytes, filesCount)
}
const servingBytes = peakBytes - startBytes
await inherit(join(root, 'later'), [[await new SandboxResults(order, unit).entries()]])
clearTimeout(sampling)
assert(packed.isComplete)
console.log(JSON.stringify({ servingBytes, inheritingBytes: peakBytes - startBytes }))
