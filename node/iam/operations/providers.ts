/** The operations on OpenID Connect providers, whose tokens can be exchanged for the temporary credentials of a role. */
import { arnOf } from '../../identity/arns.ts';
import { findNamed, listEntities, type Provider, withEntity, withoutEntity } from '../../identity/identities.ts';
import { formatTimestamp } from '../../text/time.ts';
import { tagsContent } from '../contents.ts';
import { IamError, limitExceeded } from '../errors.ts';
import { findProvider } from '../find.ts';
import { operation } from '../operation.ts';
import { arn, clientId, listOf, providerUrl, required, tags, thumbprint } from '../parameters.ts';

const MAX_PROVIDERS = 100;
const MAX_CLIENTS = 100;

const named = { OpenIDConnectProviderArn: required(arn) } as const;
const thumbprints = listOf(thumbprint, { most: 5 });

export const providers = [
  operation({
    name: 'CreateOpenIDConnectProvider',
    subject: 'provider',
    parameters: {
      Url: required(providerUrl),
      ClientIDList: listOf(clientId, { most: MAX_CLIENTS }),
      ThumbprintList: thumbprints,
      Tags: tags,
    },
    run: ({ Url, ClientIDList, ThumbprintList, Tags }, { identities, account, nowMs, fresh }) => {
      const name = Url.slice('https://'.length);
      if (findNamed(identities.providers, name) !== undefined) {
        throw new IamError('EntityAlreadyExists', `Provider with url ${Url} already exists.`);
      }
      if (identities.providers.byId.size >= MAX_PROVIDERS) throw limitExceeded('OpenIdConnectProvidersPerAccount', MAX_PROVIDERS);
      const entity = { id: fresh.letters, name, path: '/', createdMs: nowMs };
      const provider: Provider = { ...entity, tags: Tags, clientIds: [...new Set(ClientIDList)], thumbprints: ThumbprintList };
      const result = { OpenIDConnectProviderArn: arnOf(account, 'providers', provider), ...tagsContent(Tags) };
      return { identities: withEntity(identities, 'providers', provider), result };
    },
  }),
  operation({
    name: 'GetOpenIDConnectProvider',
    subject: 'provider',
    parameters: named,
    run: (input, context) => {
      const { name, clientIds, thumbprints: prints, createdMs, tags: known } = findProvider(context, input.OpenIDConnectProviderArn);
      const lists = { ClientIDList: { member: clientIds }, ThumbprintList: { member: prints } };
      return { result: { Url: name, ...lists, CreateDate: formatTimestamp(createdMs), ...tagsContent(known) } };
    },
  }),
  operation({
    name: 'ListOpenIDConnectProviders',
    subject: 'list',
    parameters: {},
    run: (_input, { identities, account }) => {
      const member = [...listEntities(identities, 'providers')].map((one) => ({ Arn: arnOf(account, 'providers', one) }));
      return { result: { OpenIDConnectProviderList: { member } } };
    },
  }),
  operation({
    name: 'AddClientIDToOpenIDConnectProvider',
    subject: 'provider',
    parameters: { ...named, ClientID: required(clientId) },
    run: ({ OpenIDConnectProviderArn, ClientID }, context) => {
      const provider = findProvider(context, OpenIDConnectProviderArn);
      const clientIds = [...new Set([...provider.clientIds, ClientID])];
      if (clientIds.length > MAX_CLIENTS) throw limitExceeded('ClientIdsPerOpenIdConnectProvider', MAX_CLIENTS);
      return { identities: withEntity(context.identities, 'providers', { ...provider, clientIds }) };
    },
  }),
  operation({
    name: 'RemoveClientIDFromOpenIDConnectProvider',
    subject: 'provider',
    parameters: { ...named, ClientID: required(clientId) },
    run: ({ OpenIDConnectProviderArn, ClientID }, context) => {
      const provider = findProvider(context, OpenIDConnectProviderArn);
      const clientIds = provider.clientIds.filter((id) => id !== ClientID);
      return { identities: withEntity(context.identities, 'providers', { ...provider, clientIds }) };
    },
  }),
  operation({
    name: 'UpdateOpenIDConnectProviderThumbprint',
    subject: 'provider',
    parameters: { ...named, ThumbprintList: thumbprints },
    run: ({ OpenIDConnectProviderArn, ThumbprintList }, context) => {
      const provider = findProvider(context, OpenIDConnectProviderArn);
      return { identities: withEntity(context.identities, 'providers', { ...provider, thumbprints: ThumbprintList }) };
    },
  }),
  operation({
    name: 'DeleteOpenIDConnectProvider',
    subject: 'provider',
    parameters: named,
    run: ({ OpenIDConnectProviderArn }, context) => {
      const provider = findProvider(context, OpenIDConnectProviderArn);
      return { identities: withoutEntity(context.identities, 'providers', provider) };
    },
  }),
];
