-- Keeps a member whose agent responds, although Docker's DNS has lost its name. HAProxy releases the server slot of such
-- a member. Its address then moves to a slot named kept, until the name returns or the agent stops responding.
local step_ms, silent_ms = 1000, 120000

local function responds(server)
    return (server:get_stats().check_status or ""):find("L7") ~= nil
end

core.register_task(function()
    local servers = core.backends["members"].servers
    local responded = {}  -- by address in DNS, at the previous step
    local kept = {}  -- by slot: the address, and for how long it has not responded
    while true do
        local in_dns, is_kept, free = {}, {}, {}
        for name, server in pairs(servers) do
            local address = name:sub(1, 6) == "member" and server:get_addr():match("^([%d.]+):")
            if address and server:get_stats().status:sub(1, 5) ~= "MAINT" then
                in_dns[address] = responds(server)
            end
        end
        for name, server in pairs(servers) do
            local slot = kept[name]
            if slot then
                slot.silent_ms = responds(server) and 0 or slot.silent_ms + step_ms
                if in_dns[slot.address] ~= nil or slot.silent_ms >= silent_ms then
                    server:set_maint()
                    kept[name] = nil
                else
                    is_kept[slot.address] = true
                end
            elseif name:sub(1, 4) == "kept" and server:get_cur_sess() == 0 then
                table.insert(free, name)
            end
        end
        for address, did_respond in pairs(responded) do
            local name = did_respond and in_dns[address] == nil and not is_kept[address] and table.remove(free)
            if name then
                core.Warning("keeping " .. address .. ", which responds although it has left DNS")
                servers[name]:set_addr(address)
                servers[name]:set_ready()
                kept[name] = { address = address, silent_ms = 0 }
            end
        end
        responded = in_dns
        core.msleep(step_ms)
    end
end)
