/** Depth of the tables in a reply. The engine does not check its stack, which has 20 places. */
const REPLY_DEPTH_MAX = 16;
/** Garbage of earlier scripts that the next one may find. */
const GARBAGE_KIB_MAX = 4096;

/** Returns the syntax error of the script ARGV[1], or nil. */
export const CHECK = `return (select(2, loadstring(ARGV[1], '@user_script')))`;

/**
 * Runs a script. Its source and its name are the last two of ARGV. The frame does what Redis does
 * and the engine does not: numbers keep all digits, errors have Redis's words, and only the first
 * result counts.
 */
const FRAME = `
collectgarbage('restart')
if collectgarbage('count') > ${GARBAGE_KIB_MAX} then collectgarbage() end
local name, source = table.remove(ARGV), table.remove(ARGV)
local host, api, raised = redis, {}, nil
for key, value in pairs(host) do api[key] = value end

local function digits(number)
  if number % 1 == 0 and math.abs(number) < 2^63 then return string.format('%.0f', number) end
  for count = 15, 16 do
    local text = string.format('%.' .. count .. 'g', number)
    if tonumber(text) == number then return text end
  end
  return string.format('%.17g', number)
end

local function command(...)
  local words = {...}
  for i = 1, select('#', ...) do
    if type(words[i]) == 'number' then
      words[i] = digits(words[i])
    elseif type(words[i]) ~= 'string' then
      return {err = 'ERR Lua redis lib command arguments must be strings or integers'}
    end
  end
  return host.pcall(unpack(words))
end

local function raise(text)
  raised = text
  error(text, 0)
end

api.pcall = command
function api.call(...)
  local reply = command(...)
  if type(reply) == 'table' and reply.err then raise(reply.err) end
  return reply
end
function api.error_reply(text)
  text = string.gsub(text, '^%-', '')
  return {err = string.find(text, ' ', 1, true) and text or 'ERR ' .. text}
end
function api.setresp(version)
  if version ~= 2 then raise('ERR scripts in RingFS see only RESP2 replies') end
end

local function reply(value, depth)
  local kind = type(value)
  if kind ~= 'table' then return (kind == 'string' or kind == 'number' or kind == 'boolean') and value end
  if type(rawget(value, 'err')) == 'string' then return {err = value.err} end
  if type(rawget(value, 'ok')) == 'string' then return {ok = value.ok} end
  for _, field in ipairs({'double', 'map', 'set', 'big_number', 'verbatim_string'}) do
    if rawget(value, field) then raise('ERR scripts in RingFS cannot return the RESP3 type ' .. field) end
  end
  if depth > ${REPLY_DEPTH_MAX} then raise('ERR the reply has tables of more than ${REPLY_DEPTH_MAX} levels') end
  local items = {}
  for i, item in ipairs(value) do items[i] = reply(item, depth + 1) end
  return items
end

local function failure(thrown)
  local text = type(thrown) == 'table' and rawget(thrown, 'err')
  if type(text) ~= 'string' then text = thrown == raised and raised or 'ERR ' .. tostring(thrown) end
  text = string.gsub(text, '__RLUA_E__:global%-read:(.*)', "Script attempted to access nonexistent global variable '%1'")
  for level = 3, 8 do
    local line = string.match(select(2, pcall(error, '', level)), '^user_script:(%d+):')
    if line then return {err = text .. ' script: ' .. name .. ', on @user_script:' .. line .. '.'} end
  end
  -- After "return redis.call(...)", the stack has no line of the script.
  return {err = text .. ' script: ' .. name .. '.'}
end

local script = assert(loadstring('local redis = ...; return function(...) ' .. source .. '\\nend', '@user_script'))(api)
return (select(2, xpcall(function() return reply(script(), 1) end, failure)))
`;

/** The engine calls every chunk `user_script`. The frame needs another name to find lines. */
export const RUN = `return assert(loadstring([==[${FRAME}]==], '=frame'))()`;
