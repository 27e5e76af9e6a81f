import type { Expression } from '../../../overlay/index.ts'
import type { Mappings } from '../../protocol/index.ts'
import { Draft } from '../draft.ts'
import type { JobText, ReadIncluded } from '../job-text.ts'
import { JobAd, readAd, skipComments, type JdlSource } from './job-ad.ts'
import { noteIgnored, readJob } from './job.ts'
import { readNodes } from './nodes.ts'

/** Detects JDL: after any comments, the text starts with `name =`, optionally inside brackets. */
export function isJdl(text: string): boolean {
  return /^[A-Za-z_]\w{0,99}\s{0,99}=/.test(skipComments(skipComments(text).replace(/^\[/, '')))
}

/**
 * Parses the Job Description Language of the European DataGrid and gLite (EGEE-JRA1-TEC-590869). Returns a single job,
 * or the jobs of a collection or DAG in file order.
 */
export function parseJdlJobs(
  text: string,
  file: string,
  include?: ReadIncluded,
  mappings?: Mappings,
): readonly JobText[] {
  const source: JdlSource = { file, text, offsets: new WeakMap<Expression, number>() }
  const draft = new Draft(source)
  const ad = new JobAd(readAd(source), { draft, source })
  const type = (ad.text('Type') ?? 'job').toLowerCase()
  if (type === 'job') {
    readJob(ad, draft, mappings)
    noteIgnored(ad, draft)
    return [draft.finish(ad.origin('Executable'))]
  }
  if (type !== 'collection' && type !== 'dag')
    throw draft.unsupported(ad.origin('Type'), 'supported types are `job`, `collection` and `dag`')
  const jobs = readNodes(ad, { draft, source, include }).map((node) => {
    const own = new Draft(source)
    const job = new JobAd(node.ad, { draft: own, source: node.source, parent: ad })
    readJob(job, own, mappings, node.name)
    noteIgnored(job, own)
    if (node.wrapper) noteIgnored(node.wrapper, own)
    for (const name of node.after) own.append(['after'], name, ad.origin('Dependencies'))
    return { own, job }
  })
  // Unused attributes of the enclosing ad are known only after all jobs are read. Report them once.
  noteIgnored(ad, jobs[0]!.own)
  return jobs.map(({ own, job }) => own.finish(job.origin('Executable')))
}
