import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import manifest from '../../package.json' with { type: 'json' }
import { ROOT } from '../../scripts/docs/pages.ts'

const SKIPPED_FOLDERS = new Set(['.git', '.cache', 'node_modules', 'dist'])
/** A file in systemd's repository that a comment cites. */
const FOREIGN_PATH = 'docs/UIDS-GIDS.md'

const files = filesIn('.')
const pages = files.filter((file) => file.endsWith('.md'))

test('every relative link in Markdown leads to an existing file and heading', () => {
  expect(pages).toEqual(expect.arrayContaining(['CONTRIBUTING.md', 'docs/guides/jobs.md', 'overlay/README.md']))
  expect(pages.flatMap((page) => brokenTargets(page, linksIn(read(page))))).toEqual([])
})

test('every design page links to source files, and each of them exists', () => {
  const design = pages.filter((page) => page.startsWith('docs/design/'))
  expect(design).toContain('docs/design/jobs.md')
  for (const page of design) {
    const sources = linksIn(read(page)).filter((target) => /\.(ts|pl|sh|py)$/.test(target))
    expect(sources, page).not.toEqual([])
    expect(brokenTargets(page, sources)).toEqual([])
  }
})

test('outside the design pages, the manual links only to files that the package ships', () => {
  const isShipped = (path: string) => manifest.files.some((entry) => `${path}/`.startsWith(`${entry}/`))
  const unshippedIn = (page: string) =>
    linksIn(read(page))
      .filter((target) => !isShipped(join(dirname(page), target.split('#')[0]!)))
      .map((target) => `${page}: ${target}`)
  expect(unshippedIn('docs/design/overview.md')).toContain('docs/design/overview.md: ../../oxlint.config.ts')
  expect(pages.filter((page) => /^docs\/(?!design\/)/.test(page)).flatMap(unshippedIn)).toEqual([])
})

test('every page of the manual that source or Markdown mentions exists', () => {
  const sources = files.filter((file) => /\.(ts|md|sh|pl|yaml|cedar)$|^(roost|\.ci\/run|scripts\/ok)$/.test(file))
  expect(sources).toContain('roost.ts')
  expect(sources.flatMap((file) => brokenTargets(file, mentionsIn(read(file)), '.'))).toEqual([])
})

test('every source folder, script and benchmark that the manual names exists', () => {
  const path =
    /(?<=`|node )(?:aem|xfs|plugins|clients|lib\/(?:common|http|terminal)|node|overlay|sim|test|bench|scripts)\/[\w./-]*/g
  // Outside the design pages, `plugins/` is in the data directory.
  const pathsIn = (page: string) =>
    (read(page).match(path) ?? []).filter((found) => page.startsWith('docs/design') || !found.startsWith('plugins/'))
  const manual = pages.filter((page) => page.startsWith('docs/'))
  expect(manual.flatMap((page) => brokenTargets(page, pathsIn(page), '.'))).toEqual([])
})

test('the table of contents links to every page of the manual', () => {
  const linked = ['README.md', ...linksIn(read('docs/README.md'))].map((target) => join('docs', target))
  expect(linksIn(read('README.md'))).toContain('docs/README.md')
  expect(pages.filter((page) => page.startsWith('docs/') && !linked.includes(page))).toEqual([])
})

test('detects missing files and headings, and ignores code and external links', () => {
  const text = '[a](#main-limits) [`b`](#gone) [c](https://example.org) `[d](code)`\n[e]: gone.md\n```\n[f](code)\n```'
  expect(brokenTargets('README.md', linksIn(text))).toEqual(['README.md: #gone', 'README.md: gone.md'])
  expect(mentionsIn('See docs/reference/limits.md#volumes, or docs/design.')).toEqual([
    'docs/reference/limits.md#volumes',
    'docs/design',
  ])
  expect(anchorsIn('# A `b`, c\n```\n# comment\n```\n## A b c')).toEqual(['a-b-c', 'a-b-c-1'])
})

function filesIn(folder: string): string[] {
  return readdirSync(join(ROOT, folder), { withFileTypes: true })
    .filter(({ name }) => !SKIPPED_FOLDERS.has(name))
    .flatMap((entry) => (entry.isDirectory() ? filesIn(join(folder, entry.name)) : [join(folder, entry.name)]))
}

function read(file: string): string {
  return readFileSync(join(ROOT, file), 'utf8')
}

function withoutCodeBlocks(markdown: string): string {
  return markdown.replaceAll(/^ *```[^]*?^ *```$/gm, '')
}

/** Returns the targets of inline and reference links, except external ones. */
function linksIn(markdown: string): string[] {
  const prose = withoutCodeBlocks(markdown).replaceAll(/`[^`\n]*`/g, '')
  return (prose.match(/(?<=\]\(|^\[[^\]]+\]: )[^\s)]+/gm) ?? []).filter((target) => !/^[a-z]+:/.test(target))
}

/** Returns the paths into the manual that appear in a text, relative to the repository root. */
function mentionsIn(text: string): string[] {
  return (text.match(/(?<![\w/.-])docs\/[\w./#-]*\w/g) ?? []).filter((path) => path !== FOREIGN_PATH)
}

/** Returns the anchors that GitHub generates for a page's headings. */
function anchorsIn(markdown: string): string[] {
  const headings = withoutCodeBlocks(markdown).match(/(?<=^#+ ).*/gm) ?? []
  const slugs = headings.map((heading) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-'),
  )
  return slugs.map((slug, index) => {
    const repeats = slugs.slice(0, index).filter((earlier) => earlier === slug).length
    return repeats === 0 ? slug : `${slug}-${repeats}`
  })
}

/** Resolves the targets found in a file against `base`, and describes those that do not exist. */
function brokenTargets(file: string, targets: readonly string[], base: string = dirname(file)): string[] {
  const exists = (target: string): boolean => {
    const [path, anchor] = target.split('#')
    const resolved = path ? join(base, decodeURIComponent(path)) : file
    return existsSync(join(ROOT, resolved)) && (anchor === undefined || anchorsIn(read(resolved)).includes(anchor))
  }
  return targets.filter((target) => !exists(target)).map((target) => `${file}: ${target}`)
}
