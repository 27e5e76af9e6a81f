import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { filesOf, findInstallation, programFilesOf } from '../../../node/service/index.ts'

test.each([
  ['a tarball', 'lib/roost', 'lib/roost', ['share/doc/roost']],
  ['a deployment', 'lib/roost-versions/abc', 'lib/roost-versions', []],
])('lists the program of %s and its command last', (_kind, home, directory, others) => {
  const prefix = realpathSync(mkdtempSync(join(tmpdir(), 'roost-installation-')))
  onTestFinished(() => rmSync(prefix, { recursive: true }))
  const at = (path: string): string => join(prefix, path)
  for (const path of ['bin', home, ...others]) mkdirSync(at(path), { recursive: true })
  writeFileSync(at(`${home}/roost`), '')
  symlinkSync(at(`${home}/roost`), at('bin/roost'))
  const installation = findInstallation(at('bin/roost'))
  expect(programFilesOf(installation)).toEqual([directory, 'bin/roost'].map(at))
  expect(filesOf(installation)).toEqual([...others, directory, 'bin/roost'].map(at))
})
