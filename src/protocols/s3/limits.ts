import { KIB, MIB } from '../../base/limits.ts';

/** A request in XML. 10,000 parts with a checksum each take 2 MiB. */
export const S3_XML_BYTES_MAX = 4 * MIB;
/** Requests in XML that are received or parsed at a time. Each takes a few times its size. */
export const S3_XML_REQUESTS_MAX = 8;
/** Elements inside each other. No request of the S3 API has more than four levels. */
export const S3_XML_DEPTH_MAX = 16;
/** Elements and attributes. 10,000 parts with every checksum have fewer. */
export const S3_XML_NODES_MAX = 200_000;
/** Signed requests may be this much older or newer than the clock of this machine, as at AWS. */
export const S3_CLOCK_SKEW_MS_MAX = 15 * 60 * 1000;
/** Lifetime of a presigned link, as at AWS: seven days. */
export const S3_LINK_SECONDS_MAX = 7 * 24 * 3600;
/** A line between the chunks of a body: a length and a signature, or a checksum. */
export const S3_CHUNK_LINE_BYTES_MAX = 1 * KIB;
/** Lines after the last chunk of a body. */
export const S3_TRAILER_LINES_MAX = 16;
/** Keys of one page of a listing, and of one request that deletes many. As at AWS. */
export const S3_KEYS_PER_PAGE_MAX = 1_000;
/** Buckets of one page of ListBuckets, as at AWS. */
export const S3_BUCKETS_PER_PAGE_MAX = 10_000;
/** Names and values of the metadata that one client stores with an object, as at AWS. */
export const S3_METADATA_BYTES_MAX = 2 * KIB;
/** Tags of an object and of a bucket, and the UTF-16 units of one tag. All as at AWS. */
export const S3_OBJECT_TAGS_MAX = 10;
export const S3_BUCKET_TAGS_MAX = 50;
export const S3_TAG_KEY_LENGTH_MAX = 128;
export const S3_TAG_VALUE_LENGTH_MAX = 256;
/** Largest changed file that HeadObject reads for its MD5. That takes a few seconds at most. */
export const S3_COMPUTED_MD5_BYTES_MAX = 256 * MIB;
/** Such MD5s that a gateway remembers: about 10 MB. */
export const S3_COMPUTED_MD5S_MAX = 50_000;
/** Random bytes of an upload ID. No client can guess one, and no two uploads get the same. */
export const UPLOAD_RANDOM_BYTES = 10;
/** Bytes of the ID by which a client can name a request to the operator. */
export const REQUEST_ID_BYTES = 8;
/** Number of the last part of an upload, as at AWS. */
export const S3_PARTS_MAX = 10_000;
/** Smallest part but for the last one, as at AWS. Many small parts would make a fragmented file. */
export const S3_PART_BYTES_MIN = 5 * MIB;
