// Quotas of users, client ids and addresses.
import {action, actions, button, change, count, field, get, listPage, none, parseSize, post, rate, select, sizeField, textOf, use, word} from './common.js'
import {needsOnCluster} from './rights.js'

const KINDS = [['produce', 'Produce, bytes/s'], ['consume', 'Consume, bytes/s'], ['partitions', 'Partitions created or deleted/s'],
  ['new-connections', 'New connections/s'], ['connections', 'Open connections']]
const NAMES = [['user', 'User'], ['client', 'Client ID'], ['address', 'Address']]

const whose = q => NAMES.filter(([key]) => q[key]).map(([key]) => `--${key} ${word(q[key])}`).join(' ')
const command = (q, value) => `cairn quota alter ${whose(q)} --${q.quota} ${value}`
const label = q => `${whose(q)} --${q.quota}`
const isRate = ({quota = KINDS[0][0]}) => /^(produce|consume)$/.test(quota)
const limit = q => isRate(q) ? rate(q.value) : Number.isInteger(q.value) ? count(q.value) : q.value

const present = async quota => (await get('quotas')).quotas.find(q => label(q) === label(quota))

const edit = old => change({
  title: old ? 'Edit quota: ' + label(old) : 'Create quota',
  verb: 'Save',
  values: {value: old?.value},
  fields: v => [!old && [NAMES.map(([key, title]) => field(title + ' (* for the default)', key, v[key])), select('Quota', 'quota', v.quota, KINDS)],
    (isRate({...old, ...v}) ? sizeField : field)('Limit on each node', 'value', v.value, 'required')],
  async preview(v) {
    const quota = {...old, ...v}
    if (!v.value) return {}
    quota.value = isRate(quota) && isNaN(v.value) ? parseSize(v.value) : +v.value
    if (!(quota.value > 0)) return {obstacle: 'The limit must be a number above 0. To lift a quota, delete it.'}
    if (!whose(quota)) return {obstacle: 'Name a user, a client ID or an address.'}
    const now = await present(quota)
    if (!old && now) return {obstacle: `This quota already exists, with a limit of ${limit(now)}. Edit it in the list.`}
    if (old && !now) return {obstacle: 'This quota has been deleted.'}
    return {identity: `limit ${now?.value}`, facts: [['Limit on each node', [now && `${limit(now)} → `, limit(quota)]]],
      command: command(quota, quota.value), run: () => post('quotas', quota).then(() => 'Saved the quota.')}
  },
})

const deleteQuota = q => change({
  title: 'Delete quota: ' + label(q),
  verb: 'Delete',
  async preview() {
    const now = await present(q)
    if (!now) return {obstacle: 'This quota has been deleted.'}
    return {identity: `limit ${now.value}`, facts: [['Limit on each node', limit(now)]], command: command(q, 'none'),
      run: () => post('quotas/delete', now).then(() => 'Deleted the quota.')}
  },
})

export function quotas() {
  const answer = use('quotas')
  return listPage('quota', answer, answer.data?.quotas, ['User, client ID or address', q => NAMES.map(([key]) => textOf(q, key)).join(' ')],
    button('Create…', needsOnCluster('alter-configs', () => edit())), [
      ...NAMES.map(([key, title]) => [title, '', q => q[key] === '*' ? '* (default)' : textOf(q, key) || none('any'), key]),
      ['Quota', '', q => new Map(KINDS).get(q.quota) ?? q.quota, 'quota'], ['Limit on each node', 'n', limit, 'value'],
      // A name that is not UTF-8 could not be sent back.
      actions(q => NAMES.every(([key]) => key in q) && [action('Edit', label(q), needsOnCluster('alter-configs', () => edit(q))), ' ', action('Delete', label(q), needsOnCluster('alter-configs', () => deleteQuota(q)))]),
    ], 'quota list')
}
