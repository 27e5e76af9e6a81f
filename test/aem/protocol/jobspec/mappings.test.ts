import { expect, test } from 'vitest'
import { parseJobText } from '../../../../aem/description/index.ts'
import {
  mapJob,
  mapUri,
  readDescription,
  readSiteMappings,
  type Mappings,
} from '../../../../aem/protocol/jobspec/index.ts'

const SITE = readSiteMappings({
  uris: { gsiftp: 'ftp', 'gsiftp://old/data': 'home:/data', rns: '/srv/old grid', srm: 'home:/' },
  applications: { Fit: ['/opt/my fit', '-v'] },
})
const mappings: Mappings = { site: () => SITE }

test.each([
  ['gsiftp://old/data/a%20b', 'home:/data/a b'],
  ['gsiftp://old/database', 'ftp://old/database'],
  ['rns:a/b', 'file:///srv/old%20grid/a/b'],
  ['srm://ada:secret@old/a', 'home:/old/a'],
  ['https://old/a', 'https://old/a'],
])('maps %s to %s', (uri, expected) => expect(mapUri(uri, mappings)).toBe(expected))

test("prefers the user's mapping to a longer one of the site", () => {
  expect(mapUri('gsiftp://old/data/a', { ...mappings, uriMap: [['gsiftp:', 'sftp:']] })).toBe('sftp://old/data/a')
})

test.each([
  'jobs: [{ run: a, stage: { from: { a: { url: "gsiftp://old/a" } } } }]',
  '#!/bin/sh\n#ROOST stage: { from: { a: "gsiftp://old/a" } }\ntrue',
  'Executable = "/bin/true"; InputSandbox = "gsiftp://old/a";',
  'executable = /bin/true\ntransfer_input_files = gsiftp://old/a\nqueue',
])('maps the input of %j', (text) => {
  expect(parseJobText(text, 'job', undefined, mappings).description.stage.from).toMatchObject([{ url: 'ftp://old/a' }])
})

test('expands an application only at the start of a command', () => {
  const env = { run: 'app:Fit', A: 'rns:a' }
  expect(mapJob({ run: 'app:fit>app:Fit', env }, mappings)).toEqual({ run: "'/opt/my fit' -v>app:Fit", env })
  expect(mapJob({ run: ['app:Fit', 'rns:a'] }, mappings)).toEqual({ run: ['/opt/my fit', '-v', 'rns:a'] })
})

test.each([
  ['name: a\nrun: app:Fti', /^job:2:.*`Fti: PROGRAM` to the setting `plugins.aem.applications`, which has Fit/],
  ['run: a\nstage: { from: { a: "root://b/c" } }', /plugins.aem.uris/],
])('names the setting that %j needs', (text, message) => {
  expect(() => parseJobText(text, 'job', undefined, mappings)).toThrow(message)
})

test.each([
  { uris: ['a=b'] },
  { uris: { rns: 'relative' } },
  { uris: { rns: null } },
  { uris: { '/data': 'home:/' } },
  { uris: { rns: 'ftp://ada:secret@host/' } },
  { applications: { a: '' } },
  { applications: { a: 'b | c' } },
  { applications: { a: ['b', 1] } },
])('refuses the settings %j', (settings) => {
  expect(() => readSiteMappings(settings)).toThrow(`plugins.aem.${Object.keys(settings)[0]}`)
})

test.each([{ from: { a: 'ftp://b/c' } }, { upload: { a: 'FTP://b/c' } }, { out: ['a'], to: 'ftp://b/c' }])(
  'staging %j is accepted',
  (stage) => expect(() => readDescription({ run: 'a', stage })).not.toThrow(),
)
