/** Where the user is in a bucket. It is kept in the query string, because a path cannot hold every key. */
import { useSearchParams } from 'react-router';
import { asFolder } from './keys.ts';
import { LISTED_ORDER, type Order, readOrder } from './order.ts';

/** `key`: the object whose details are open, or empty. */
export type Place = {
  readonly prefix: string;
  readonly search: string;
  readonly key: string;
  readonly hasVersions: boolean;
  readonly order: Order;
};

export function usePlace(): Place {
  const [parameters] = useSearchParams();
  const text = (name: string): string => parameters.get(name) ?? '';
  return {
    prefix: asFolder(text('prefix')),
    search: text('search'),
    key: text('key'),
    hasVersions: text('versions') !== '',
    order: readOrder(text('sort')),
  };
}

/** The target of a link. */
export function linkTo({ prefix, search, key, hasVersions, order }: Place): { readonly search: string } {
  const sort = order === LISTED_ORDER ? '' : order;
  const pairs = Object.entries({ prefix, search, key, versions: hasVersions ? '1' : '', sort }).filter(([, value]) => value !== '');
  return { search: `?${new URLSearchParams(pairs)}` };
}

export function linkToFolder(place: Place, prefix: string): { readonly search: string } {
  return linkTo({ ...place, prefix, search: '', key: '' });
}
