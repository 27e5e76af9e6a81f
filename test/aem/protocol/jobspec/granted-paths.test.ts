import { expect, test } from 'vitest'
import { grantedPathsOf, readDescription } from '../../../../aem/protocol/index.ts'
import { grantedPathsShape } from '../../../../overlay/index.ts'

const pathsOf = (job: object) =>
  grantedPathsShape(grantedPathsOf(readDescription({ run: 'true', ...job }), 'home'), 'paths')

test('a grant has the paths that a job names in its volume, with their uses', () => {
  const stage = {
    from: { a: 'home:/in/a', b: 'other:/b' },
    out: ['x'],
    to: 'home:/runs/r-{job}/all',
    upload: { 'logs/y': 'home:/up/' },
  }
  expect(pathsOf({ mounts: ['home:/photos:ro', 'home:/work'], stage })).toEqual([
    { path: '/photos', use: 'read' },
    { path: '/work', use: 'write' },
    { path: '/in/a', use: 'input' },
    { path: '/up/y', use: 'output' },
    { path: '/runs/r-', use: 'output', isPrefix: true },
  ])
  expect(pathsOf({ volumes: ['home'], stage })).toEqual([{ path: '/', use: 'write' }])
})

test("an input with an array's parameter gets its directory", () => {
  const stage = { from: [{ url: 'home:/in/s-{sample}.txt' }], parameters: { sample: ['a', 'b'] } }
  expect(grantedPathsOf({ stage }, 'home')).toEqual([{ path: '/in/', use: 'input' }])
})

test('staged paths that do not fit are replaced by their directories', () => {
  const from = Array.from({ length: 200 }, (_, index) => ({ url: `home:/in/${index % 2}/${index}` }))
  const mounts = [{ volume: 'home', path: '/a/b/c/d', directory: 'd' }]
  expect(grantedPathsOf({ mounts, stage: { from } }, 'home').map(({ path }) => path)).toEqual([
    '/a/b/c/d',
    '/in/0/',
    '/in/1/',
  ])
})
