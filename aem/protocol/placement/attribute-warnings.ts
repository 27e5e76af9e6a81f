import { findUnknownNames, parseExpression, unknownNameText } from '../../../overlay/index.ts'
import { alertWarnings, type JobDescription } from '../jobspec/index.ts'
import { INPUT_ATTRIBUTE } from './input-locality.ts'

/** Names the unknown attributes in a job's expressions. A failed search is ignored, since the job is valid anyway. */
export async function attributeWarnings(
  description: Pick<JobDescription, 'where' | 'rank' | 'alerts'>,
  nodes: Parameters<typeof findUnknownNames>[1],
): Promise<string[]> {
  const check = async (field: 'where' | 'rank', names: readonly string[]): Promise<string[]> => {
    const text = description[field]
    if (text === undefined) return []
    // A Slurm feature is translated to a test of both `Features` and a label of its own name, and either may be absent.
    const features = /\bFeatures\b/.test(text) ? ['Features', ...text.split('"').filter((_, at) => at % 2 === 1)] : []
    const unknown = await findUnknownNames(parseExpression(text), nodes, { names: [...names, ...features] })
    return unknown.map((one) => `${field}: ${unknownNameText(one)}`)
  }
  const checks = await Promise.allSettled([check('where', []), check('rank', [INPUT_ATTRIBUTE])])
  return checks
    .flatMap((result) => (result.status === 'fulfilled' ? result.value : []))
    .concat(alertWarnings(description.alerts))
}
