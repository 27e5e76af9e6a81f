// Rolldown plugins that rewrite the bundle so that a CLI command starts sooner.
import { hash } from 'node:crypto'
import { build, type OutputBundle, type OutputChunk, type Plugin } from 'rolldown'

const EXPORTS = /^export \{ (.+?) \}.*$/m

/** A door that is loaded late would import, for nothing, each file in which something behind it has landed: the whole daemon for a key. */
export const withoutBareImports = rewriting('without bare imports', (code) =>
  code.replaceAll(/^import "\.\/.+\n/gm, ''),
)

/** To import one of Node's own modules reads all that it exports, and so loads what it keeps for later: all of undici for `node:http`. */
export const builtInsAsTheyAre = rewriting('built-ins as they are', (code) =>
  code.replaceAll(
    /^import (?:([\w$]+),? )?(?:(\{.+\}) )?from ("node:.+");$/gm,
    (_line, whole?: string, some?: string, id?: string) =>
      [whole, some?.replaceAll(' as ', ': ')]
        .flatMap((names) => (names ? `const ${names} = globalThis.process.getBuiltinModule(${id});` : []))
        .join('\n'),
  ),
)

/** `commander` takes it for commands that are programs of their own, of which roost has none. */
export const childProcessWhenUsed = rewriting('child_process when it is used', (code) =>
  code
    .replace(/^const childProcess = (.+);$/m, 'const childProcess = () => $1;')
    .replaceAll('childProcess.spawn(', 'childProcess().spawn('),
)

/** Few commands call any of it, and it brings `readline` along. */
export const promisedFilesWhenUsed: Plugin = {
  name: 'fs/promises when it is used',
  generateBundle(_options, bundle) {
    const command = chunkNamed(bundle, 'command')
    command.code = command.code.replace(
      /^const \{ ([\w, ]+) \} = (.+"node:fs\/promises"\));$/m,
      (_line, names: string, all) =>
        names
          .split(', ')
          .map((name) => `const ${name} = (...given) => ${all}.${name}(...given);`)
          .join('\n'),
    )
  },
}

/** One other character, and the text of a file takes twice the memory, and the time to read. */
export const inAscii = rewriting('in ASCII', (code) =>
  code.replaceAll(/[\u0080-\uffff]/g, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`),
)

/** A door with nothing behind it but the command's file is a file all the same, and each takes a millisecond to find and to load. */
export const withoutEmptyDoors: Plugin = {
  name: 'without empty doors',
  generateBundle(_options, bundle) {
    const chunks = Object.values(bundle).filter((file) => file.type === 'chunk')
    const command = chunkNamed(bundle, 'command')
    const localNames = new Map(namesIn(command.code).map(([local, exported]) => [exported, local]))
    const isEmpty = new RegExp(`^export \\{.+\\} from "\\./${command.fileName}";\\s*$`)
    for (const [number, door] of chunks.filter(({ code }) => isEmpty.test(code)).entries()) {
      const fields = (valueOf: (exported: string) => string): string =>
        `{ ${namesIn(door.code)
          .map(([exported, name]) => `${name}: ${valueOf(exported)}`)
          .join(', ')} }`
      // At the top of the file, where no name is hidden by another.
      command.code += `\nconst door$${number} = ${fields((exported) => localNames.get(exported)!)};`
      const inside = `Promise.resolve(door$${number})`
      const outside = `import("./${command.fileName}").then((all) => (${fields((exported) => `all.${exported}`)}))`
      for (const chunk of chunks)
        chunk.code = chunk.code.replaceAll(`import("./${door.fileName}")`, () => (chunk === command ? inside : outside))
    }
  },
}

/** The command's file becomes a script, which can be given what V8 has compiled of it; a small module of its name runs that, and exports the same. A daemon changes V8's flags, which would refuse what it has kept: it keeps nothing. */
export const asCachedScript: Plugin = {
  name: 'as a cached script',
  async generateBundle(_options, bundle) {
    const command = chunkNamed(bundle, 'command')
    const names = namesIn(command.code)
    const body = command.code
      .replace(EXPORTS, '')
      .replaceAll(/\bimport\((?="\.\/|pathToFileURL)/g, 'importModule(')
      .replaceAll('import.meta.url', 'moduleUrl')
    const unfit =
      /^import |\bimport[(.]/m.exec(body)?.[0] ?? names.find(([name]) => body.includes(`\nlet ${name}`))?.[0]
    if (unfit !== undefined) throw new Error(`a script cannot do with \`${unfit}\` what a module does`)
    const values = names.map(([local]) => local)
    const source = `(function (importModule, moduleUrl) { 'use strict'; ${body}\nreturn [${values.join(', ')}];\n})`
    const fileName = `command-${hash('sha256', source).slice(0, 16)}.script`
    this.emitFile({ type: 'asset', fileName, source })
    const { output } = await build({
      platform: 'node',
      plugins: [builtInsAsTheyAre],
      output: { comments: false },
      input: 'scripts/build/cached-script.ts',
      write: false,
    })
    const variables = names.map(([, exported], index) => [`value${index}`, exported])
    command.code = `${output[0].code.replace(EXPORTS, '')}
const run = runCached(join(import.meta.dirname, "${fileName}"), process.argv.includes("up") ? undefined : (process.argv[2] ?? ""));
const [${variables.map(([local]) => local).join(', ')}] = run((id) => import(id), import.meta.url);
export { ${variables.map((both) => both.join(' as ')).join(', ')} };
`
  },
}

function chunkNamed(bundle: OutputBundle, wanted: string): OutputChunk {
  return Object.values(bundle).find((file): file is OutputChunk => file.type === 'chunk' && file.name === wanted)!
}

/** What a file exports: each as it is called before and after. */
function namesIn(code: string): [string, string][] {
  const [, names] = EXPORTS.exec(code)!
  return names!.split(', ').map((both) => {
    const [before, after = before] = both.split(' as ')
    return [before!, after!]
  })
}

export function rewriting(name: string, rewrite: (code: string) => string): Plugin {
  return {
    name,
    generateBundle(_options, files) {
      for (const file of Object.values(files)) if (file.type === 'chunk') file.code = rewrite(file.code)
    },
  }
}
