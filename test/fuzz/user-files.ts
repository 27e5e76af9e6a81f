import { join } from 'node:path'
import { listItems } from '../../aem/client/items.ts'
import { captureEnvironment, collectEnvironmentFiles } from '../../aem/environment-files/index.ts'
import { localReferenceOf, requirementIn, requirementLines } from '../../aem/environment-files/requirement-line.ts'
import { cdiFilesOf, readCdiSpecs } from '../../aem/execution/gpu-drivers/cdi.ts'
import { readKrb5Conf } from '../../aem/execution/kerberos/krb5-conf.ts'
import type { UnitGpu } from '../../aem/protocol/index.ts'
import { covers, parseAddressRange } from '../../lib/http/address-range.ts'
import { bashSyntaxIn } from '../../lib/common/shell/index.ts'
import { pastMs } from '../../lib/terminal/index.ts'
import { unitDurationFlagMs } from '../../lib/terminal/parse.ts'
import { readHosts } from '../../node/cli/commands/deploy/hosts.ts'
import { parseLdif } from '../../node/cli/commands/ldap/ldapsearch.ts'
import { readSyncFile } from '../../node/cli/commands/ldap/sync-file.ts'
import { RoostError } from '../../overlay/index.ts'
import { parseRate } from '../../xfs/commands/bandwidth-limit.ts'
import { withFiles } from './scratch.ts'
import type { Target } from './targets.ts'

/** Fuzz targets for the text that users and their tools write, apart from job files. */

const MIB = 1024 ** 2
/** Linux's limit for one argument. It also stands in for the limit of a parser that has none. */
const ARGUMENT_BYTES_MAX = 128 * 1024

const TABLES = ['# runs\nrate,name\n0.1,"a ""b"""\n"1,5", c\n', 'sep=;\r\na;b;\r\n1,5;#N/A;\r\n', 'a\tb\n1\t2\n']
const SHELL = `#!/bin/sh
cat <<-'EOF' >a # note
\tEOF
echo "a $RANDOM" 'b' $((1 + (2))) {a,b} {1..3} \${x/a/b} \\
  && [ a == b ] &>log; for ((i=0;;)); do A+=1; set -eo pipefail; done
`
const REQUIREMENTS = `--extra-index-url https://example.org/simple # mirror
torch[a,b] >= 2.1, <3 ; sys_platform == "linux" \\
  --hash=sha256:00
pkg @ https://example.org/pkg-1.0-py3-none-any.whl
-e ./src[dev]
conda-forge::numpy (1.26)
`
/** It has no `pip` list, whose entries could name a directory too. */
const CONDA = `name: lab
channels: [conda-forge]
dependencies:
  - &python python=3.12
  - pytorch-cuda 12.1
  - { notes: [a, *python] }
`
const PROJECT = '[project]\nname = "lab"\nversion = "1"\ndependencies = ["torch>=2"]\n'
const POETRY_LOCK = `[[package]]
name = "torch"
version = "2.4.0"
optional = false
markers = "sys_platform == 'linux'"
[package.source]
type = "legacy"
url = "https://example.org/simple"
`
const UV_LOCK = `[[package]]
name = "lab"
source = { virtual = "." }
dependencies = [{ name = "torch", extra = ["a"], marker = "sys_platform == 'linux'" }]
[[package]]
name = "torch"
version = "2.4.0"
[package.optional-dependencies]
a = [{ name = "lab" }]
`
const INFO = 'env/lib/python3.12/site-packages/pkg-1.0.dist-info'
const CONDA_RECORD = 'env/conda-meta/python-3.12-0.json'
/** An installed environment. Each target replaces one of its files. */
const INSTALLED: Readonly<Record<string, string>> = {
  'env/pip.conf':
    '[global]\n# mirror\nindex-url = https://ada:pw@example.org/t/abc/simple?a=1\n  https://example.org/b\n',
  [CONDA_RECORD]: JSON.stringify({
    name: 'python',
    version: '3.12',
    build: '0',
    channel: 'conda-forge',
    url: 'https://example.org/conda-forge/osx-64/python.conda',
    subdir: 'osx-64',
    depends: ['zlib >=1'],
    files: ['bin/python'],
  }),
  [`${INFO}/METADATA`]: 'Name: pkg\nVersion: 1.0\nRequires-Dist: a @ https://example.org/a\n',
  [`${INFO}/RECORD`]: 'pkg-1.0.dist-info/METADATA,sha256=AA,3\n"a,b.py",,\n',
  [`${INFO}/direct_url.json`]: '{"url": "https://example.org/pkg.zip", "dir_info": {}}',
  [`${INFO}/WHEEL`]: 'Wheel-Version: 1.0\nTag: cp312-cp312-linux_x86_64\n',
  [`${INFO}/entry_points.txt`]: '[console_scripts]\npkg = pkg:main\n',
  'env/lib/python3.12/site-packages/six-1.0.dist-info/METADATA': 'Name: six\nVersion: 1.0\n',
}
const SYNC_FILE = `url: ldaps://ldap.example.org
base: dc=example,dc=org
page-size: 100
groups: { lab: &lab "cn=lab,dc=example,dc=org", all: *lab }
users:
  ada: 12D3KooWJAqFFM7mT2mVnXRYmVn5eMdUTPyQvWFfBKbDfDkNJDbX
`
const LDIF = '# ada\ndn: uid=ada,\n dc=org\ncn:: QWRh\nmember;range=0-*: a\n\nsearch: 2\nresult: 0 Success\n'
const KRB5_CONF = 'comment\n[libdefaults]\n  default_realm = EXAMPLE.ORG\n [realms]\nEXAMPLE.ORG = {\n kdc = a\n}\n'
const CDI_SPEC = `kind: nvidia.com/gpu
devices:
  - name: 0
    containerEdits: { deviceNodes: [{ path: /dev/nvidia0 }], additionalGids: [44] }
containerEdits:
  env: [A=1]
  mounts: [{ hostPath: /usr/bin/nvidia-smi, containerPath: /usr/bin/nvidia-smi/ }]
  hooks: [{ args: [create-symlinks, --link, "a::/b"] }]
`
const GPU = { vendor: 'nvidia', id: '0', selector: '0', files: ['/dev/nvidia0'] } as unknown as UnitGpu
const HOSTS = `lab-1 Site=lyon Room="a b" --cores 2 --memory=4G # first\nssh://ann@[::1]:22 --name 'two'\n`

export const USER_FILES: readonly Target[] = [
  items('table', TABLES),
  items('lines', ['a b\n\n c\r\n']),
  items('commands', [SHELL]),
  lenient(ofText('bash-syntax', [SHELL], bashSyntaxIn)),
  // A whole requirements file could name any directory of this machine, which the collector would read.
  lenient(
    ofText('requirements', [REQUIREMENTS], (text) =>
      requirementLines(text).map((line) => [requirementIn(line), localReferenceOf(line)?.withPath('.')]),
    ),
  ),
  environmentFile('conda-file', 'environment.yml', CONDA),
  environmentFile('poetry-lock', 'poetry.lock', POETRY_LOCK),
  environmentFile('uv-lock', 'uv.lock', UV_LOCK),
  installed('conda-record', CONDA_RECORD),
  installed('direct-url', `${INFO}/direct_url.json`),
  lenient(installed('pip-conf', 'env/pip.conf')),
  lenient(installed('wheel-metadata', `${INFO}/METADATA`)),
  lenient(installed('wheel-tags', `${INFO}/WHEEL`)),
  lenient(installed('entry-points', `${INFO}/entry_points.txt`)),
  installed('wheel-record', `${INFO}/RECORD`),
  ofFile('ldap-sync', 4 * MIB, [SYNC_FILE], readSyncFile),
  lenient(ofText('ldif', [LDIF], parseLdif)),
  lenient(ofFile('krb5-conf', ARGUMENT_BYTES_MAX, [KRB5_CONF], readKrb5Conf)),
  ofFile('cdi-spec', 4 * MIB, [CDI_SPEC], (file) => {
    const { specs, problems } = readCdiSpecs([join(file, '..')])
    if (problems[0] !== undefined) throw new RoostError('CONFIG_MALFORMED', problems[0])
    return cdiFilesOf(specs, GPU)
  }),
  ofFile('host-list', MIB, [HOSTS], (hosts) => readHosts([], { hosts })),
  ofText('address-range', ['10.0.0.0/8:443', '[fd00::/8]:80', '::ffff:192.0.2.1/120'], (text) => {
    const range = parseAddressRange(text)
    if (!range) throw new RoostError('USAGE', 'not an address range')
    return [covers(range, '10.0.0.1', 443), covers(range, 'fd00::1', 80)]
  }),
  ofText('duration', ['1.5w 2d', '1-12:30:00', '90m'], (text) => finite(unitDurationFlagMs('--for', text))),
  ofText('instant', ['2026-11-22T08:00Z', '1y'], (text) => finite(pastMs('--since', text))),
  ofText('rate', ['1.5MiB/s', '500'], (text) => finite(parseRate(text))),
]

function ofBytes(name: string, bytesMax: number, texts: readonly string[], read: Target['read']): Target {
  const seeds = texts.map((text) => Buffer.from(text))
  return { name, bytesMax, read, isMessage: false, isTree: false, isText: true, seeds }
}

function ofText(name: string, texts: readonly string[], read: (text: string) => unknown): Target {
  return ofBytes(name, ARGUMENT_BYTES_MAX, texts, (bytes) => read(new TextDecoder().decode(bytes)))
}

function ofFile(name: string, bytesMax: number, texts: readonly string[], read: (file: string) => unknown): Target {
  return ofBytes(name, bytesMax, texts, (bytes) =>
    withFiles({ 'input.yaml': bytes }, (directory) => read(join(directory, 'input.yaml'))),
  )
}

function lenient(target: Target): Target {
  return { ...target, acceptsAll: true }
}

function items(kind: 'table' | 'lines' | 'commands', texts: readonly string[]): Target {
  return ofFile(`item-${kind}`, 4 * MIB, texts, (file) => listItems({ [kind]: file }, '/'))
}

function environmentFile(name: string, file: string, text: string): Target {
  const main = file.endsWith('.lock') ? 'pyproject.toml' : file
  return ofBytes(name, 16 * MIB, [text], (bytes) =>
    withFiles({ 'pyproject.toml': PROJECT, [file]: bytes }, (directory) =>
      collectEnvironmentFiles(join(directory, main)),
    ),
  )
}

function installed(name: string, file: string): Target {
  return ofBytes(name, ARGUMENT_BYTES_MAX, [INSTALLED[file]!], (bytes) =>
    withFiles({ ...INSTALLED, [file]: bytes }, (directory) =>
      captureEnvironment('conda:./env', { directory, env: { HOME: directory }, secrets: [] }),
    ),
  )
}

function finite(value: number): number {
  if (!Number.isFinite(value)) throw new Error(`the result is ${value}`)
  return value
}
