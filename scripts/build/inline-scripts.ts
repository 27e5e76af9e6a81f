import { pathToFileURL } from 'node:url'
import type { Plugin } from 'rolldown'

/** Embeds the shell and Perl scripts of the job plugin, which the sources read from files. */
export const inlineScripts: Plugin = {
  name: 'inline scripts',
  load: {
    filter: { id: /\/aem\/execution\/scripts\/sources\.ts$/ },
    async handler(id) {
      const { SCRIPTS } = (await import(pathToFileURL(id).href)) as { SCRIPTS: unknown }
      return `export const SCRIPTS = ${JSON.stringify(SCRIPTS)}`
    },
  },
}
