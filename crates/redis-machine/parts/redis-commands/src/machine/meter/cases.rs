//! Test cases for the work meter: calls of every command, and the keys that they use.

/// How the work of a call depends on the size of the keys.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Work {
    /// The call accesses only a small part of each value.
    Constant,
    /// The call reads or writes many elements.
    Elements,
    /// The call copies, compares or adds many bytes. Its cost need not track its time: debug builds
    /// distort the timing, and growth is charged for memory.
    Bytes,
}

/// The commands that create element `#` of each large key.
pub(super) const ELEMENT: &[&str] = &[
    "SET key:# v",
    "RPUSH list e#",
    "HSET hash e# #",
    "SADD set e#",
    "ZADD zset # e#",
    "ZADD lex 0 e#",
    "GEOADD geo 13.# 52.#5 e#",
    "XADD stream 1-# name value",
];

/// The remaining setup commands. Here and in [`CALLS`], `#` is the number of elements, and `LONG`
/// is a string of 64 bytes per element.
pub(super) const REST: &[&str] = &[
    "MSET text LONG copy LONG counter 1 word abcdef",
    "SETBIT zeros #000 0",
    "RPUSH long-list LONG",
    "HSET long-hash e1 LONG",
    "SADD long-set LONG",
    "ZADD long-zset 1 LONG",
    "XADD long-stream 1-1 name LONG",
    "SADD few e1 e2 other",
    "GEOADD geo 100 10 alone",
    "PFADD hll e1 e2",
    "XGROUP CREATE stream new 0",
    "XGROUP CREATE stream group 0",
    "XREADGROUP GROUP group consumer STREAMS stream >",
    "PEXPIRE counter 1000000",
];

/// Calls, separated by semicolons or line breaks. `PAYLOAD` is the dump of `hash`.
pub(super) const CALLS: &[(Work, &str)] = &[
    (
        Work::Constant,
        "APPEND text x; DECR counter; DECRBY counter 2; GET word; GETDEL word; GETEX word EX 99; GETRANGE text 5 9
        GETSET word x; INCR counter; INCR text; INCRBY counter 2; INCRBYFLOAT counter 0.5; INCRBYFLOAT text 1; MGET word list
        MSET text x b y; MSETNX a x b y; PSETEX text 99 x; SET text x; SETEX text 99 x; SETNX text x; SETRANGE text 5 x
        STRLEN text; SUBSTR text 5 9; BITCOUNT text 5 9; BITFIELD text INCRBY u8 9 1; BITFIELD_RO text GET u8 9
        BITOP OR text word counter; BITPOS text 1; GETBIT text 9; SETBIT text 0 1; LCS word counter
        DBSIZE; DEL list text; UNLINK zset; EXISTS list; EXPIRE list 99; EXPIREAT list 4000000000; EXPIRETIME counter
        MEMORY USAGE hash; OBJECT ENCODING text; PERSIST counter; PEXPIRE text 99; PEXPIREAT set 4000000000000
        PEXPIRETIME counter; PTTL counter; RANDOMKEY; RENAME list a; RENAMENX set a; SCAN 0; TOUCH list; TTL counter
        TYPE list; WATCH list; COPY word a; DUMP few; PUBLISH channel x; SPUBLISH channel x
        LINDEX list -2; LINSERT list AFTER e2 x; LLEN list; LMOVE list a LEFT RIGHT; LMPOP 1 list LEFT; LPOP list; LPOS list e2
        LPOS list x MAXLEN 5; LPUSH list x; LPUSHX list x; LRANGE list -3 -1; LREM list 1 e1; LSET list -2 x; LTRIM list 1 -1
        RPOP list 2; RPOPLPUSH list list; RPUSH list x; RPUSHX list x; BLMOVE list a LEFT LEFT 0; BLMPOP 0 1 list RIGHT
        BLPOP list 0; BRPOP list 0; BRPOPLPUSH list a 0; SORT few ALPHA; SORT_RO few ALPHA
        HDEL hash e1; HEXISTS hash e1; HGET hash e1; HINCRBY hash e1 1; HINCRBY long-hash e1 1; HINCRBYFLOAT hash e1 0.5
        HKEYS long-hash; HLEN hash; HMGET hash e1 e2; HMSET hash e1 x; HRANDFIELD hash 3; HSCAN hash 0; HSET hash x y
        HSETNX hash x y; HSTRLEN long-hash e1
        SADD set x; SCARD set; SDIFF few set; SDIFFSTORE a few set; SINTER set few; SINTERCARD 2 set set LIMIT 2
        SINTERSTORE a few set; SISMEMBER set e1; SMISMEMBER set e1 x; SMOVE set few e3; SPOP set; SRANDMEMBER set -3
        SREM set e1; SSCAN set 0; SUNIONSTORE set few
        BZMPOP 0 1 zset MIN; BZPOPMAX zset 0; BZPOPMIN zset 0; ZADD zset 0.5 x; ZCARD zset; ZCOUNT zset -inf +inf
        ZDIFF 2 few zset; ZDIFFSTORE a 2 few zset; ZINCRBY zset 1 e1; ZINTER 2 zset few; ZINTERCARD 2 zset lex LIMIT 2
        ZINTERSTORE a 2 zset few; ZLEXCOUNT lex - +; ZLEXCOUNT zset [e2 [e3; ZMPOP 1 zset MAX; ZMSCORE zset e1 x; ZPOPMAX zset
        ZPOPMIN zset 2; ZRANDMEMBER zset 3; ZRANGE zset -3 -1; ZRANGEBYLEX lex - + LIMIT 5 2; ZRANGEBYSCORE zset 3 5 WITHSCORES
        ZRANGESTORE a zset 0 2; ZRANK zset e9; ZREM zset e1; ZREMRANGEBYLEX lex [e9 [e9; ZREMRANGEBYRANK zset 1 2
        ZREMRANGEBYSCORE zset 1 2; ZREVRANGE zset 0 2; ZREVRANGEBYLEX lex + - LIMIT 0 2; ZREVRANGEBYSCORE zset 5 3
        ZREVRANK zset e1; ZSCAN zset 0 COUNT 20; ZSCORE zset e1
        GEOADD geo 1 1 x; GEODIST geo e1 e2; GEOHASH geo e1; GEOPOS geo e1; GEORADIUS geo 100 10 1 km
        GEORADIUSBYMEMBER geo alone 1 km STORE a; GEORADIUSBYMEMBER_RO geo alone 1 km; GEORADIUS_RO geo 13 52 500 km COUNT 2 ANY
        GEOSEARCH geo FROMMEMBER alone BYRADIUS 1 km WITHCOORD; GEOSEARCHSTORE a geo FROMMEMBER alone BYBOX 1 1 km
        PFADD hll x; PFCOUNT hll; PFMERGE a hll
        XACK stream group 1-2; XADD stream 2-* name value; XAUTOCLAIM stream group other 0 0 COUNT 2; XCLAIM stream group other 0 1-2
        XDEL stream 1-2; XGROUP SETID stream group 0; XGROUP DESTROY stream group; XINFO STREAM stream FULL; XINFO GROUPS stream
        XINFO CONSUMERS stream group; XLEN stream; XPENDING stream group; XPENDING stream group - + 2; XRANGE stream - + COUNT 2
        XREAD COUNT 2 STREAMS stream 0; XREADGROUP GROUP new consumer COUNT 2 STREAMS stream >; XREVRANGE stream + - COUNT 2
        XSETID stream 9-9; XTRIM stream MINID 1-3",
    ),
    (
        Work::Elements,
        "KEYS key:*x; SCAN 0 COUNT #; DUMP hash; DUMP zset; DUMP stream; RESTORE a 0 PAYLOAD; INCRBYFLOAT counter 1e-#; LCS text word
        LINSERT list AFTER x y; LPOS list x; LRANGE list 0 -1; LREM list 0 x; LPOP list #; LMPOP 1 list RIGHT COUNT #
        SORT list ALPHA LIMIT 0 1; SORT list BY key:*x STORE a; SORT_RO set BY nosort GET key:*
        HGETALL hash; HKEYS hash; HVALS hash; HRANDFIELD hash -#; HSCAN hash 0 COUNT # MATCH x; HINCRBYFLOAT hash e1 1e-#
        SDIFF set set; SDIFFSTORE a set few; SINTER set set; SINTERCARD 2 set set; SINTERSTORE a set set; SMEMBERS set; SPOP set #
        SRANDMEMBER few -#; SRANDMEMBER set #; SSCAN set 0 COUNT #; SSCAN long-set 0 MATCH *?????x?; SUNION few set
        SUNIONSTORE a few set
        ZDIFF 2 zset set; ZDIFFSTORE a 2 zset few; ZINTER 2 zset set; ZINTERCARD 2 zset lex; ZINTERSTORE a 2 zset lex
        ZMPOP 1 zset MIN COUNT #; ZPOPMAX zset #; ZRANDMEMBER zset -# WITHSCORES; ZRANGE zset 0 -1 WITHSCORES; ZRANGEBYLEX lex - +
        ZRANGESTORE a zset 0 -1; ZREMRANGEBYLEX lex (e1 +; ZREMRANGEBYRANK zset 1 -1; ZREMRANGEBYSCORE zset 2 +inf
        ZSCAN zset 0 COUNT #; ZUNION 2 zset few; ZUNIONSTORE a 2 zset lex
        GEORADIUS geo 13 52 500 km COUNT 1; GEOSEARCH geo FROMMEMBER e1 BYRADIUS 500 km WITHDIST WITHCOORD
        GEOSEARCHSTORE a geo FROMMEMBER e1 BYBOX 900 900 km
        XAUTOCLAIM stream group other 0 0 COUNT # JUSTID; XGROUP DELCONSUMER stream group consumer; XINFO STREAM stream FULL COUNT 0
        XPENDING stream group IDLE 99999 - + 1; XPENDING stream group - + # consumer; XRANGE stream - +; XREAD STREAMS stream 0
        XREADGROUP GROUP new consumer STREAMS stream >; XREADGROUP GROUP group consumer STREAMS stream 0; XREVRANGE stream + -",
    ),
    (
        Work::Bytes,
        "APPEND word LONG; GET text; GETDEL text; GETEX text; GETRANGE text 0 -1; GETSET text x; MGET text copy; SET a LONG
        SET text x GET; SETRANGE a #00 x; BITCOUNT text; BITFIELD a SET u8 #000 1; BITOP XOR text text copy; BITOP NOT a text
        BITPOS zeros 1; SETBIT a #000 1; COPY text a; COPY list a; COPY hash a; COPY set a; COPY zset a; COPY stream a; DUMP text
        RENAME text a; FLUSHALL; FLUSHDB; EXISTS LONG; PUBLISH channel LONG; PFADD hll LONG
        LINDEX long-list 0; LMOVE long-list a LEFT LEFT; LPOP long-list; LTRIM list 0 1; SORT long-list ALPHA STORE a
        SORT few BY nosort GET LONG; HGET long-hash e1; HMGET long-hash e1 e1; HRANDFIELD long-hash -2 WITHVALUES
        SDIFF long-set long-set; SPOP long-set; SRANDMEMBER long-set; SUNIONSTORE a long-set
        ZPOPMIN long-zset; ZRANDMEMBER long-zset; ZRANGESTORE a long-zset 0 0; ZUNIONSTORE a 1 long-zset
        XRANGE long-stream - +; XTRIM stream MAXLEN 0; XADD stream MAXLEN 1 2-* name value",
    ),
];
