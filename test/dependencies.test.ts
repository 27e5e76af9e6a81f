// Reads the bundle in dist/, which `npm test` builds first.
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'

const ROOT = join(import.meta.dirname, '..')
const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8')

const { dependencies, devDependencies } = JSON.parse(read('package.json'))
const locked: Record<string, { version: string; dev?: true }> = JSON.parse(read('package-lock.json')).packages
/** The licence notices have an entry for each package that the bundler has used. */
const shipped = ['dist', 'dist/vendor', 'dist/web']
  .flatMap((dir) => read(`${dir}/THIRD-PARTY-LICENSES`).split(/^== /m).slice(1))
  .map((notice) => ({ notice, name: notice.split(' ')[0]!, version: notice.split(' ')[1]! }))

test('every bundled package is a dependency, or a dependency of one', () => {
  const installed = Object.entries(locked).flatMap(([path, { version, dev }]) =>
    dev ? [] : `${path.split('node_modules/').at(-1)} ${version}`,
  )
  expect(shipped.map(({ name, version }) => `${name} ${version}`).filter((one) => !installed.includes(one))).toEqual([])
  expect(shipped.map(({ name }) => name).filter((name) => name in devDependencies)).toEqual([])
})

test('every package that the source imports is a direct dependency', () => {
  const imported = globSync('{aem,clients,lib,node,overlay,plugins,sim,testbed,xfs}/**/*.{ts,tsx}', { cwd: ROOT })
    .flatMap((file) => [
      ...read(file).matchAll(/(?:^import (?!type )[^']*|await import\()'((?:@[\w-]+\/)?[\w-]+)[/']/gm),
    ])
    .map(([, name]) => name!)
  expect(imported).toContain('libp2p')
  expect(imported.filter((name) => !(name in dependencies))).toEqual([])
})

test('every dependency is shipped, with a licence notice', () => {
  expect(Object.keys(dependencies).filter((wanted) => !shipped.some(({ name }) => name === wanted))).toEqual([])
})

test.each([
  ['@hono/zod-openapi', 'Permission is hereby granted'],
  ['@hono/zod-validator', 'Permission is hereby granted'],
  ['@cedar-policy/cedar-wasm', 'Apache License, Version 2.0'],
])('supplies the licence that %s is published without', (wanted, text) => {
  expect(shipped.find(({ name }) => name === wanted)?.notice).toContain(text)
})

test('the lock file names no registry', () => {
  expect(read('package-lock.json')).not.toContain('"resolved"')
})
