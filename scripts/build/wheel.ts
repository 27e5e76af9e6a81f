import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { parse } from 'smol-toml'
import { packWheel } from '../../aem/environment-files/wheel.ts'
import { buildIfStale, hashFiles } from './stamp.ts'

const PROJECT_FILE = 'clients/python/pyproject.toml'
const SOURCES = 'clients/python/src'
const OUTPUT = 'dist/python'
const TAG = 'py3-none-any'

interface Project {
  readonly name: string
  readonly version: string
  readonly description: string
  readonly license: string
  readonly 'requires-python': string
  readonly dependencies: readonly string[]
  readonly 'entry-points': Readonly<Record<string, Readonly<Record<string, string>>>>
}

/**
 * Packs the Python SDK into a wheel (PEP 427) in dist/python/. Doing that here means that building roost needs no
 * Python. A test compares the result with hatchling's.
 */
export async function buildWheel(): Promise<void> {
  const sources = globSync(`${SOURCES}/**/*.{py,sh,typed,json}`).toSorted()
  const key = hashFiles([
    PROJECT_FILE,
    'LICENSE',
    'scripts/build/wheel.ts',
    'aem/environment-files/wheel.ts',
    ...sources,
  ])
  await buildIfStale('dist/.stamps/wheel', key, async () => {
    const project = parse(readFileSync(PROJECT_FILE, 'utf8'))['project'] as unknown as Project
    const name = `${project.name.replaceAll('-', '_')}-${project.version}`
    const files = new Map<string, Buffer>(sources.map((path) => [relative(SOURCES, path), readFileSync(path)]))
    for (const [file, lines] of Object.entries(metadataOf(project))) files.set(`${name}.dist-info/${file}`, text(lines))
    files.set(`${name}.dist-info/licenses/LICENSE`, readFileSync('LICENSE'))

    const wheel = join(OUTPUT, `${name}-${TAG}.whl`)
    rmSync(OUTPUT, { recursive: true, force: true })
    mkdirSync(OUTPUT, { recursive: true })
    writeFileSync(wheel, packWheel(name, files))
    return [wheel]
  })
}

function metadataOf(project: Project): Record<string, string[]> {
  return {
    METADATA: [
      'Metadata-Version: 2.4',
      `Name: ${project.name}`,
      `Version: ${project.version}`,
      `Summary: ${project.description}`,
      `License-Expression: ${project.license}`,
      `Requires-Python: ${project['requires-python']}`,
      ...project.dependencies.map((requirement) => `Requires-Dist: ${requirement}`),
    ],
    WHEEL: ['Wheel-Version: 1.0', 'Generator: roost', 'Root-Is-Purelib: true', `Tag: ${TAG}`],
    'entry_points.txt': Object.entries(project['entry-points']).flatMap(([group, entries]) => [
      `[${group}]`,
      ...Object.entries(entries).map((entry) => entry.join(' = ')),
    ]),
  }
}

function text(lines: readonly string[]): Buffer {
  return Buffer.from(`${lines.join('\n')}\n`)
}
